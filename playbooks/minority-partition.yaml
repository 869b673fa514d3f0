version: 1
title: A random minority of storage and control plane is cut off
description: >
  Four of nine, chosen by the seed, across the zones, cannot talk to the other five; routers, caches and clients reach
  both sides. Leaders on the wrong side of their group must give up their leases and others must lead; then two halves
  that one node alone still connects.
tags: [partition, minority]
topology: small
seed: 17
load: {profile: mixed, rate: 240, users: 90, floor: 150, keys: 500}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.5", mode: continuous}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  members: {select: [role=storage, role=autoadmin]}
safety:
  max-duration: 5m
  budget: {az: 3, quorum-loss: any, total-loss: none}   # of three voters two are always on one side, but a bridge may lead nobody
method:
  - {name: a minority is cut off, action: partition, targets: members, at: 2s, for: 10s, with: {cut: majority-minority}}
  - {name: two halves and a bridge, action: partition, targets: members, at: 17s, for: 8s, with: {cut: bridge}}
expect:
  recovery: {writes: 30s, redundancy: 120s}
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability]   # a zone has so few probes that two elections in a row may raise its alarm
report: {before: 8s, after: 10s}
