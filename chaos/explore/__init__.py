"""``blackstart explore``: thousands of small game days in the simulator, each from one seed.

- :mod:`~chaos.explore.scenario`: topology, network conditions, load and fault schedule; pure data
- :mod:`~chaos.explore.generator`: generates the scenario for a seed
- :mod:`~chaos.explore.features`: optional scenario features
- :mod:`~chaos.explore.database`: a simulated database with a table and clients that record a history
- :mod:`~chaos.explore.cluster`: a scenario's database and its invariant checks
- :mod:`~chaos.explore.faults`: runs a fault schedule
- :mod:`~chaos.explore.injections`: the faults by name
- :mod:`~chaos.explore.play`: runs a scenario from deployment to verdict
- :mod:`~chaos.explore.coverage`: covered and uncovered faults, events and functions
- :mod:`~chaos.explore.feedback`: mutates scenarios that reached something new
- :mod:`~chaos.explore.shrink`: minimizes a failing scenario
- :mod:`~chaos.explore.picture`: a sequence diagram of the end of a failing run
- :mod:`~chaos.explore.recorded`: runs a scenario as a game day, with a run directory
- :mod:`~chaos.explore.workers`: runs seeds on all cores

Everything below :mod:`~chaos.explore.play` happens in one process and one thread of virtual time.
"""
