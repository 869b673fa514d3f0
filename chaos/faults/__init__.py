"""The built-in faults that a game day can inject into nodes and their network, one file each.

:mod:`blackstart.fault` has their interface, :mod:`.registry` finds them.
"""
