"""Client and server-side helpers for the identity and key services (:mod:`cluster.node.identity`)."""
