"""Faults that need only the Kubernetes API, and no agent: deleting or evicting a pod, and cordoning a node."""
