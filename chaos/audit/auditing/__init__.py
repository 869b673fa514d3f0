"""Conducts a whole audit: which experiment is run on which copy, and how often."""
