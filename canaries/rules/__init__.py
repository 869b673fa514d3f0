"""Reads, applies and tests the alarm rules and availability objectives that a user defines for the canaries.

:mod:`~canaries.rules.file` is what a user writes. :mod:`~canaries.rules.applied` makes of it what
:mod:`canaries.alarms.evaluation` goes by, for the zones or endpoints that are there. :mod:`~canaries.rules.rule_tests`
plays the file's own test cases. :mod:`~canaries.rules.budget` holds a stored series against its objectives.
"""
