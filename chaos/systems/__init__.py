"""Game days on the user's own system: containers, hosts or pods that a target file names.

:mod:`.file` defines the target file, :mod:`.discovery` finds its nodes, :mod:`.resolve` plans a playbook against them,
and :mod:`.system` runs it.
"""
