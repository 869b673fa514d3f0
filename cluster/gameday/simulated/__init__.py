"""Game days in the simulator: ``blackstart run PLAYBOOK --runtime simulated``.

Playbooks, plans, phases, probes, checkers and reports are those of real clusters.
:mod:`~cluster.gameday.simulated.system` puts a :class:`cluster.sim.simulation.Simulation` in the place of
containers: time is virtual, and the seed decides everything."""
