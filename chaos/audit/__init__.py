"""The audit of a Compose project: a standard series of ordinary game days on private copies.

``copy/`` makes, isolates and removes a copy, and ``startup`` starts it. ``discovery`` looks at it, with ``load/`` and
``data/``, and ``controls/`` proves that a loss would be seen. ``series`` and ``playbooks`` plan the faults, and
``gaps`` names what they cannot test. ``runner`` plays one experiment, ``routes`` and ``analysis`` read its evidence,
and ``sightings`` weighs several plays. ``auditor`` replays suspects on one copy, ``findings`` keeps the result, and
``copies`` shares the series out among several.
"""
