"""``blackstart explore``: thousands of small game days in the simulator, each from one seed.

- :mod:`~cluster.gameday.explore.scenario`: topology, network conditions, load and fault schedule; pure data
- :mod:`~cluster.gameday.explore.language.file`: saves and loads it, in the language of playbooks
- :mod:`~cluster.gameday.explore.generator`: generates the scenario for a seed
- :mod:`~cluster.gameday.explore.features`: optional scenario features
- :mod:`~cluster.gameday.explore.database`: a simulated database with a table and clients that record a history
- :mod:`~cluster.gameday.explore.cluster`: a scenario's database and its invariant checks
- :mod:`~cluster.gameday.explore.faults`: runs a fault schedule
- :mod:`~cluster.gameday.explore.injections`: the faults by name
- :mod:`~cluster.gameday.explore.play`: runs a scenario from deployment to verdict
- :mod:`~cluster.gameday.explore.coverage`: covered and uncovered faults, events and functions
- :mod:`~cluster.gameday.explore.feedback`: mutates scenarios that reached something new
- :mod:`~cluster.gameday.explore.shrink`: minimizes a failing scenario
- :mod:`~cluster.gameday.explore.picture`: a sequence diagram of the end of a failing run
- :mod:`~cluster.gameday.explore.recorded`: runs a scenario as a game day, with a run directory
- :mod:`~cluster.gameday.explore.workers`: runs seeds on all cores

Everything below :mod:`~cluster.gameday.explore.play` happens in one process and one thread of virtual time.
"""
