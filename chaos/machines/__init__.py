"""The built-in implementations of :class:`blackstart.machine.Machine`."""
