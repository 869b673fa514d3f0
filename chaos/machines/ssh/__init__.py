"""Services on Linux hosts, reached over SSH."""
