"""The audit of a Compose project: a standard series of ordinary game days on a private copy.

``copy/`` makes, isolates and removes the copy. ``discovery`` looks at it, ``series`` and ``playbooks`` plan the faults,
``runner`` plays one experiment, ``analysis`` reads its evidence, and ``auditor`` replays suspects and keeps the result.
"""
