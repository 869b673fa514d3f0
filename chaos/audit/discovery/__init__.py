"""The first phase of an audit: starts a private copy, and finds out what it consists of."""
