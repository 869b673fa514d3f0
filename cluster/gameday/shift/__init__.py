"""The zone shift: traffic and leaders leave a zone that is clearly worse than the others, until it is well again.

:mod:`.decision` decides, from the canaries' probes alone. The region's address (:mod:`cluster.runtime.balancer`) and a
game day's load then pass the zone over, and :mod:`.leaders` has the control plane move its leaders. Canaries go on
probing it, so no alarm clears for that.

A cluster that stays has its shift in a file (:mod:`cluster.supervisor.shift`), which its monitor or a person writes. A
game day that asks for it has its own (:mod:`.day`).
"""
