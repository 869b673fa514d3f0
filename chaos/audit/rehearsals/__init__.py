"""Rehearses operations on a private copy: a restore, an upgrade and a surge.

A restore and an upgrade are actions of a game day. Its load writes throughout, and the journeys' check judges all those
writes at the end. The action itself replaces the containers, and makes a few writes of its own at each stage, so that
it can say which of its claims fails.

    request.py     what the user has asked for
    rehearsal.py   what a restore and an upgrade share
    restore.py     the backup, the disaster and the restore
    older.py       the release that an upgrade begins with
    upgrade.py     from there to the working tree, and back
    capacity.py    the rate that the copy sustains
    surge.py       whether it recovers from three times that
    playbooks.py   their playbooks in an audit
    examining.py   what they add to its result
"""
