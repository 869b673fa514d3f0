"""Network faults. Each is applied in its target's network namespace."""
