"""Checkers: small pure functions from evidence to a :class:`reports.rundir.CheckResult`.

A result is ``ok``, ``failed`` (with findings that name operations or things), ``unknown`` (the evidence does not
suffice, a search gave up, the checker itself crashed) or ``skipped``. To add a check, write a module with a
:class:`~reports.judges.checkers.evidence.Check` and enter it in :mod:`reports.judges.checkers.registry`.
"""
