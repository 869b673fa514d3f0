"""Controls, and injects faults into, the containers that the user has started on this machine's Docker engine."""
