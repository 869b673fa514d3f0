"""How the log of a node's replicas gets into the archive, and what is done where it cannot."""
