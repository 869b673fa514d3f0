"""The commands that start from a Compose file."""
