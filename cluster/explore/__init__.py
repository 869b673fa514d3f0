"""``blackstart explore``: thousands of small game days in the simulator, each from one seed.

- :mod:`~cluster.explore.scenario`: topology, network conditions, load and fault schedule; pure data
- :mod:`~cluster.explore.language.file`: saves and loads it, in the language of playbooks
- :mod:`~cluster.explore.generator`: generates the scenario for a seed
- :mod:`~cluster.explore.features`: optional scenario features
- :mod:`~cluster.explore.database`: a simulated database with a table and clients that record a history
- :mod:`~cluster.explore.cluster`: a scenario's database and its invariant checks
- :mod:`~cluster.explore.faults`: runs a fault schedule
- :mod:`~cluster.explore.injections`: the faults by name
- :mod:`~cluster.explore.play`: runs a scenario from deployment to verdict
- :mod:`~cluster.explore.coverage`: covered and uncovered faults, events and functions
- :mod:`~cluster.explore.feedback`: mutates scenarios that reached something new
- :mod:`~cluster.explore.shrink`: minimizes a failing scenario
- :mod:`~cluster.explore.picture`: a sequence diagram of the end of a failing run
- :mod:`~cluster.explore.recorded`: runs a scenario as a game day, with a run directory
- :mod:`~cluster.explore.workers`: runs seeds on all cores

Everything below :mod:`~cluster.explore.play` happens in one process and one thread of virtual time.
"""
