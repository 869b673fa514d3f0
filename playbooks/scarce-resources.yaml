version: 1
title: A storage node runs out of processor, memory and descriptors
description: >
  One storage node gets a twentieth of a core, then hardly any more memory, then no more file descriptors. It may slow
  down or die, but its groups go on, and nothing that was acknowledged is lost. Needs docker or local.
tags: [resources]
topology: small
seed: 20
load: {profile: mixed, rate: 120, users: 60, floor: 70, keys: 300}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.5", mode: continuous}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  store: {select: node=storage-b1}
method:
  - {name: little processor time, action: cpu-pressure, targets: store, at: 0s, for: 5s, with: {left-percent: 5}}
  - {name: little memory, action: memory-pressure, targets: store, at: 6s, for: 5s, with: {left-mib: 8}}
  - {name: no descriptors, action: fd-exhaustion, targets: store, at: 14s, for: 5s}
expect:
  recovery: {writes: 10s, redundancy: 60s}
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
report: {before: 5s, after: 12s}
