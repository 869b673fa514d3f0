"""Run evidence, the checkers that evaluate it, and the reports built from it.

* :mod:`reports.rundir` is a leaf: the formats of the run directory. Everyone may import it, it imports nothing of ours.
* :mod:`reports.checkers` are pure functions from evidence to a :class:`reports.rundir.CheckResult`.
* :mod:`reports.metrics`, :mod:`reports.judge` turn a run directory into ``verdict.json``.
* :mod:`reports.render` turns it into ``report.html`` and ``junit.xml``.
"""
