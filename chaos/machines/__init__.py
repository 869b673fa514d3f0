"""Where nodes run, and what can be done to them there. Start with :mod:`chaos.machines.base`."""
