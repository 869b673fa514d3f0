"""Drills: game days whose fault lasts until people have mitigated it.

The times of the response come from three sources: the load's history, the alerts, and the marks that players set. What
they write is never judged. :mod:`reports.judges.drill.secrecy` decides what they may see meanwhile.
"""
