"""Controls, and injects faults into, services on Linux hosts that are reached over SSH."""
