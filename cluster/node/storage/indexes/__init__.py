"""Global secondary indexes: sending changes, applying them, and backfills."""
