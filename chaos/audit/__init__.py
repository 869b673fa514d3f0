"""The audit of a Compose project: a standard series of ordinary game days on a private copy.

``copy/`` makes, isolates and removes the copy. ``discovery`` looks at it, ``series`` and ``playbooks`` plan the faults,
and ``gaps`` names what they cannot test. ``runner`` plays one experiment, ``routes`` and ``analysis`` read its
evidence, ``sightings`` weighs several plays, and ``auditor`` replays suspects and keeps the result.
"""
