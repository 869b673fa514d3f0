"""Watches the user's own Prometheus and Alertmanager during a game day. It only reads from them.

``settings`` is their part of a target file, ``servers`` asks them, and ``watch`` records what changes in the timeline.
:mod:`reports.judges.alerts` grades that.
"""
