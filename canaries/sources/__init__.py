"""Computes availability by AWS's rules from canaries' probes, and from what servers and clients measured themselves.

[P22] section 6 uses both. Servers see every request, but none that failed to reach them; canaries send few, and see the
whole way.
"""
