"""Injects faults, and makes sure that they are reverted even if the controller dies: journal, leases and reaper."""
