"""Many game days on one system: a playbook with shifted timing, and random faults, shrunk once they break it.

Real systems are not deterministic. So a result is a rate, such as 7 of 10, and a schedule that passes once may still be
one that fails. Every schedule is an ordinary playbook, and is judged like any other.
"""
