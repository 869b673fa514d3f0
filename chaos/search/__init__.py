"""Plays many game days on one system, to repeat a playbook or to find the smallest one that breaks the system.

A repeated playbook gets shifted timing. A search draws random faults, and shrinks them once they break the system.

Real systems are not deterministic. So a result is a rate, such as 7 of 10, and a schedule that passes once may still be
one that fails. Every schedule is an ordinary playbook, and is judged like any other.

:mod:`.search` looks for a violation, and :mod:`.inquiry` takes it from there to a playbook with a known rate and cause.
"""
