"""Runs concurrent transactions on PostgreSQL, MySQL or MariaDB, for ``blackstart isolation`` to find anomalies."""
