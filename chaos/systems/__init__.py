"""The systems under test. Each implements :class:`chaos.engine.system.System`."""
