"""User-defined probes, which query a system from outside without blocking the run."""
