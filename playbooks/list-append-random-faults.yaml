# Transactions append to lists and read them while nodes lose power at random and a leader is cut off. A list holds the
# whole history of its key; the checker puts all reads together and looks for a dependency cycle.
version: 1
title: Appends to lists in transactions while nodes fail at random
description: >
  Clients append to several lists in one transaction, some on condition that another list is as they last saw it, and read
  several lists in one transaction. Random storage nodes and routers, which coordinate transactions, lose power at random
  moments, and a leader is cut off. What the reads saw must fit one order of all transactions, which is also their order
  in real time: no cycle of G0, G1, G-single or G2.
tags: [transactions, power, partition]
topology: small
seed: 31
load: {profile: list-append, rate: 40, users: 60, floor: 25, keys: 400}
canaries: {threshold: 0.5}   # which routers go is up to the seed, but the region never loses half for long
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.4", mode: continuous}   # a transaction needs the leaders of several partitions
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  anyone: {select: ["role=storage", "role=router"]}
  leader: {select: role=storage, mode: leader-of(load)}
safety:
  max-duration: 6m
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - name: nodes lose power at random
    action: random-power-off
    targets: anyone
    at: 2s
    for: 24s
    with: {every: 5s, shortest: 2s, longest: 6s, at-once: 1}
  - {name: the leader is cut off, action: partition, targets: leader, at: 34s, for: 8s, with: {from: role=storage}}
expect:
  recovery: {writes: 20s, redundancy: 120s}
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability]
report: {before: 8s, after: 15s}
