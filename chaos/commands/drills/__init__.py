"""Draws and rehearses drills, serves their pages and their application, and lets ``note`` add to their timelines.

A drill is a game day whose fault lasts until players have mitigated it.
"""
