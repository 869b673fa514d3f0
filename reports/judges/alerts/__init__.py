"""Grades the user's own Prometheus alerts against the harm that the load has measured. Pure.

``timeline`` reads what the run has recorded of them, ``harm`` measures each fault, ``grading`` compares the two,
``reasons`` says why a rule was silent, and ``expectations`` judges those that the playbook names with a ``selector``.
"""
