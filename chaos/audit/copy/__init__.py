"""A private copy of a Compose project, which shares no name, network or writable file with the original."""
