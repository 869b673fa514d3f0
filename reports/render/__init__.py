"""Renders results for people and CI: ``report.html`` (:mod:`.page`), ``junit.xml``, and the comparison of two runs."""
