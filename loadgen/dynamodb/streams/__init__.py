"""Consumers of a table's change stream: a general-purpose one, and those that record the stream for checking."""
