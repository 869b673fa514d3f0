"""Checks a history in Jepsen's form against a consistency model.

A workload's checker takes the calls on one object and a model. It returns the anomalies that the model forbids, none
only if the model holds, and raises :class:`reports.checkers.anomaly.Undecided` if it cannot tell. To add one, enter it
in :data:`reports.checkers.workloads.registry.WORKLOADS`.
"""
