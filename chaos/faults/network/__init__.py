"""Faults of a network. Each lives in its victim's own network namespace."""
