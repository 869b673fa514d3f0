"""``blackstart explore``: thousands of small game days in the simulator, each from one seed.

:mod:`~chaos.explore.scenario`    what is played: topology, weather, load and a schedule of faults; pure data
:mod:`~chaos.explore.generator`     which scenario a seed means; :mod:`~chaos.explore.features`: what only some
seeds have :mod:`~chaos.explore.database`    a simulated database: a table, clients that keep a history, a look at
who has what :mod:`~chaos.explore.cluster`     the database of a scenario, and everything that watches it
:mod:`~chaos.explore.faults`      carries out a schedule; :mod:`~chaos.explore.injections`: each fault by its name
:mod:`~chaos.explore.play`        a scenario from deployment to judgement :mod:`~chaos.explore.coverage`    what was
met, and what never :mod:`~chaos.explore.shrink`      makes a failing scenario small :mod:`~chaos.explore.picture`
the end of a failing run as a sequence of messages :mod:`~chaos.explore.recorded`    a scenario played as a game day
is, with a run directory :mod:`~chaos.explore.workers`     many seeds on all cores

Everything below :mod:`~chaos.explore.play` happens in one process and one thread of virtual time.
"""
