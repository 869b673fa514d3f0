"""Canaries: a client in each zone that continuously probes the database, and the alarms on the probes' results.

``plan`` decides what a canary tries, ``availability`` counts it in windows, ``alarms`` judges the windows, ``board``
puts the two together (all pure); ``driver`` is the process in a zone, ``fleet`` all of them as one.
"""
