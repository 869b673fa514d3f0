"""Faults of processes, resources, disks and clocks."""
