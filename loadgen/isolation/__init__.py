"""List-append transactions on PostgreSQL, MySQL and MariaDB, for ``blackstart isolation``."""
