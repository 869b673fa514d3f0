"""Turns the canaries' probes into availability per window, and into alarms that fire and clear."""
