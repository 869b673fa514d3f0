"""Collects what clients cannot see: replica digests, index rows, stream records and the contents of regions."""
