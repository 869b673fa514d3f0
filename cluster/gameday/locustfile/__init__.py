"""A playbook's locustfile on our database, run by Locust itself: a master, and a worker for each zone.

They are processes beside the controller, so no fault strikes them, and they have the user's own libraries. Each worker
has one address, that of its zone's load balancer (:mod:`cluster.runtime.balancer`).

:mod:`.source` finds and tries the file, :mod:`.processes` runs it, and :mod:`.both_loads` puts it beside the open loop.
"""
