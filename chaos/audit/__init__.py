"""The audit of a Compose project: a standard series of ordinary game days on private copies.

``copy/`` makes, isolates and removes a copy. ``discovery/`` starts it and looks at it, with ``load/`` and ``data/``,
and ``controls/`` proves that a loss would be seen. ``planning/`` chooses the experiments, and names what they cannot
test. ``playing/`` plays each until its answer is known, on several copies side by side. ``judging/`` reads the
evidence, weighs several plays against each other, and keeps the findings. ``rehearsals/`` are played on request.
"""
