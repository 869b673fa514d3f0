"""Transactions on PostgreSQL, MySQL and MariaDB, for ``blackstart isolation``."""
