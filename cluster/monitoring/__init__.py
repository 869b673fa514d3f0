"""A running cluster as a target of standalone canaries."""
