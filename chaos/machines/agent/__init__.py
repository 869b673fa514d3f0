"""The privileged agent: operations on a Linux host, the programs that serve them, and their clients.

:mod:`.hostops` and :mod:`.targetops` are the complete list of what is done with privilege.
"""
