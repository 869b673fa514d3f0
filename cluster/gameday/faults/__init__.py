"""Faults that are requests to the database."""
