"""Histories in Jepsen's form: reading those of other tools, and converting our own."""
