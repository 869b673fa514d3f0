"""Standalone canaries: their run directory, and the clusters or endpoints that they monitor."""
