"""Pure logic of backups and restores: timestamping log entries, and finding a table's log positions at a time."""
