"""Renders the result of an audit: its page, its notes, and its files."""
