"""The supervisor process of a manually started cluster. It runs as long as the cluster exists.

It replaces failed nodes (:mod:`~cluster.supervisor.replacing`), and has the leaders follow a zone shift. It is
the parent of the region's balancer (:mod:`~cluster.supervisor.address`), and of the programs of ``cluster up
--observe`` (:mod:`~cluster.supervisor.observers`). :mod:`~cluster.supervisor.process` starts and stops
it. A game day has no supervisor, because an unexpected node exit is a finding there.
"""
