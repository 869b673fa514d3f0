"""Game days on systems that we did not write.

:mod:`.file` is what a user writes, :mod:`.discovery` finds what it names, :mod:`.resolve` plans a playbook against
that, and :mod:`.system` plays it."""
