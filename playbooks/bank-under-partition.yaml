# Money moves between ten accounts in transactions while the network is cut. Every transactional read must find the same
# total: a transaction that was applied in part, or applied twice, shows at once.
version: 1
title: Transfers between accounts while the network is cut
description: >
  Clients transfer money between accounts with TransactWriteItems and read all accounts with TransactGetItems. First a
  storage node that leads many partitions is cut off from its peers in the middle of whatever it has prepared, then a
  zone with its routers, which coordinate transactions, is isolated. Whatever was in flight must be finished by others,
  as it was decided, and every read must see the initial total.
tags: [transactions, partition]
topology: small
seed: 23
load: {profile: bank, rate: 50, users: 300, floor: 30, keys: 10}   # any write in progress cancels a read of all accounts
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.25", mode: continuous}   # a read of all accounts needs every leader
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  leader: {select: role=storage, mode: leader-of(load)}
  island: {select: az=c}
safety:
  max-duration: 5m
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - {name: the leader is cut off, action: partition, targets: leader, at: 2s, for: 10s, with: {from: role=storage}}
  - {name: zone c is an island, action: partition, targets: island, at: 20s, for: 10s, with: {from: ["az=a", "az=b"]}}
expect:
  recovery: {writes: 20s, redundancy: 120s}
  data: {lost: 0}
  alarms: []
  quiet: [cfa-zone-a, cfa-zone-b]
report: {before: 8s, after: 10s}
