"""Game days on external systems.

:mod:`.file` defines the target file, :mod:`.discovery` finds its nodes, :mod:`.resolve` plans a playbook against them,
and :mod:`.system` runs it."""
