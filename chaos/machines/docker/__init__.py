"""Containers that the user has started on this machine's Docker engine."""
