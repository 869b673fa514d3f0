"""A run's evidence, its judges, and its reports. Each part imports only those before it.

* :mod:`reports.rundir` has the formats of the run directory. Everyone may import it.
* :mod:`reports.judges` turns a run directory into ``verdict.json``.
* :mod:`reports.render` turns both into ``report.html`` and ``junit.xml``.

:mod:`reports.conclude` calls the three in turn, at the end of a run.
"""
