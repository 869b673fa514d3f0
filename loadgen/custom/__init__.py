"""Load that users bring: a client plug-in (:mod:`.driver`) or any locustfile (:mod:`.locust_recorder`).

Either runs in a process of its own and writes the same histories and statistics as our own load.
"""
