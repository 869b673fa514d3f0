"""Serves the live pages of a drill, and lets ``blackstart note`` add to its timeline.

A drill is a game day whose fault lasts until players have mitigated it.
"""
