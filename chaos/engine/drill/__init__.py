"""Conducts a running drill: its lobby, its incident from the injection to the diagnosis, and what players do."""
