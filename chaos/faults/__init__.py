"""The faults, one file each. :mod:`blackstart.fault` has their interface, :mod:`.registry` finds them."""
