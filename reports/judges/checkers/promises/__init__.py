"""Judges a game day by what its target file promises, with the checkers of :mod:`reports.judges.checkers.workloads`."""
