"""Plans a playbook against a topology, and refuses what a cluster or its runtime cannot play."""
