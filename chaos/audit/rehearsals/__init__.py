"""Rehearses operations on a private copy: a restore, an upgrade and a surge.

A restore and an upgrade are actions of a game day. Its load runs throughout. Each stage is judged by that load, the
services and the workers, as the time after a fault is, and the journeys' check judges all writes at the end. The action
also makes a few writes of its own at each stage, so that it can say which release cannot read what.

    rehearsal.py   what a restore and an upgrade share
    stages.py      the wait for recovery after a stage
    restore.py     the backup, the disaster and the restore
    steps.py       the user's steps
    remains.py     what the disaster leaves of bind mounts
    volumes.py     the files that no journey reads
    upgrade.py     from an older release to the working tree, and back
    capacity.py    the rate that the copy sustains, for :mod:`chaos.audit.auditing.surge`
"""
