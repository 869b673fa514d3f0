"""The systems under test. Each implements :class:`blackstart.System`."""
