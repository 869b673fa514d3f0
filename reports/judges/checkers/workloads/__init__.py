"""The algorithms that check the histories of the built-in workloads (:mod:`loadgen.workloads`) against a model.

Each takes the calls on one object. It returns the anomalies that the model forbids, none only if the model holds, and
raises :class:`blackstart.history.Undecided` if it cannot tell.
"""
