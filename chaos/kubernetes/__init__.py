"""Game days on Kubernetes. All goes through its API server: the controller needs no route to any pod.

::

    controller --API--> pods: watched, deleted, evicted
               --exec--> workers: an agent on each target's node, and a pod for each load driver and canary

A worker (``worker``) is a Job that reverts its faults when their leases end, exits when nobody talks to it, and is then
removed by Kubernetes. ``site`` is the connection to one namespace. ``machine`` has the user's pods, ``database`` our
own cluster, and ``on_agents`` the faults of both.
"""
