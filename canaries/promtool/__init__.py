"""Runs test files written for Prometheus' ``promtool test rules`` against Blackstart's own alarm evaluation.

No PromQL is evaluated. :mod:`~canaries.promtool.file` is what a user writes, :mod:`~canaries.promtool.origin` finds our
rules again in what was exported, :mod:`~canaries.promtool.scraped` makes windows of the series, and
:mod:`~canaries.promtool.rule_tests` plays them. Whatever the two programs could judge differently is refused by name.
"""
