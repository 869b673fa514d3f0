"""The commands that audit, search or write playbooks for a Compose project, by way of a private copy of it."""
