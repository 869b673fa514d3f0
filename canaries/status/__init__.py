"""The status page for customers: static files that show only what the watch file marks as public."""
