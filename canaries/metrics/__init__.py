"""Exports the canaries' measurements and alarm rules to Prometheus.

:mod:`~blackstart._shared.prometheus` is Prometheus' text format, :mod:`~canaries.metrics.meter` the figures, and
:mod:`~canaries.metrics.server` answers ``GET /metrics`` with them.

:mod:`~canaries.metrics.export` makes alarm rules for Prometheus, :mod:`~canaries.metrics.cases` their tests, and
:mod:`~canaries.metrics.grafana` a dashboard.

The live page has the same of a run that it follows: :mod:`canaries.dashboard.metrics`.
"""
