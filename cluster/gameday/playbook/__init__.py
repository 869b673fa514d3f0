"""The actions that the database adds to playbooks."""
