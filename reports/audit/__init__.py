"""Defines the result of an audit (fault experiments on private copies of a Compose project), and renders it."""
