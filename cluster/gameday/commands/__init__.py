"""The commands that the database adds to ``blackstart``."""
