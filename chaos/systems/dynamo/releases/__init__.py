"""Deployments: a release goes to a running cluster wave by wave, and back when customers suffer [P22 §6.4].

:mod:`.decide` is the pure machine that says what comes next, :mod:`.deployer` carries that out on a fleet of real
(:mod:`.real`) or simulated nodes, and :mod:`.ledger` keeps an older plan from overwriting a newer one.
"""
