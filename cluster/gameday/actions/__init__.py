"""Playbook actions that are operations on the database: restores, load surges and added nodes."""
