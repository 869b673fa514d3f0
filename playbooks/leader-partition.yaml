version: 1
title: A leader is cut off from its peers, but not from its clients
description: >
  The storage node that leads most partitions of the table can no longer talk to any other storage node, while the
  routers and clients of every zone still reach it. It must notice that its lease is over and stop answering: the worst
  leader is the one that does not know that it was replaced.
tags: [partition, leader]
topology: small
seed: 11
load: {profile: mixed, rate: 240, users: 90, floor: 150, keys: 500}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.5", mode: continuous}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  leader: {select: role=storage, mode: leader-of(load)}
safety:
  max-duration: 5m
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - {name: the leader is cut off, action: partition, targets: leader, at: 2s, for: 15s, with: {from: role=storage}}
  - {name: it hears but is not heard, action: partition, targets: leader, at: 22s, for: 8s, with: {from: role=storage, direction: outbound}}
expect:
  recovery: {writes: 20s, redundancy: 120s}
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability]   # a zone has so few probes that two elections in a row may raise its alarm
report: {before: 8s, after: 8s}
