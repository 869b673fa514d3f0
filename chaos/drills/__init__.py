"""Drills on a private copy: the deck of incidents, its rehearsal and its draw, and the copy in the players' hands."""
