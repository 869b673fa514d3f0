"""A storage node's part in splits. Begin with :mod:`cluster.node.replicas.splits.service`."""
