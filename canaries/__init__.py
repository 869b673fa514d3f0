"""Canaries: a client in each zone that continuously probes the database, and the alarms on the probes' results.

``plan`` decides what a canary tries, ``availability`` counts it in windows, ``alarms`` judges the windows, and
``alarm_board`` combines the two (all pure); ``driver`` is the process in a zone, ``fleet`` manages all of them.
"""
