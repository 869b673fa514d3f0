version: 1
title: The write-ahead log rots, below a running node and before a restart
description: >
  Synced batches of a node's log change on its disk. A node that runs has everything in memory: its scrub finds the damage,
  and it begins a new log. A node that loses power first has lost votes that it had given: recovery finds out, its replicas
  never vote again as themselves, and others take their place.
tags: [disks, bit-rot, log]
topology: scrubbed
seed: 17
load: {profile: mixed, rate: 150, users: 60, floor: 90, keys: 300}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.5", mode: continuous}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  running: {select: "role=storage, az=a", mode: one}
  restarted: {select: node=storage-c1}
safety:
  max-duration: 6m
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - {name: a running node's log rots, action: bit-rot, targets: running, at: 4s, with: {place: log}}
  - {name: another log rots, action: bit-rot, targets: restarted, at: 40s, patience: 60s, with: {place: log, mode: old-chunk}}
  - {name: and its node loses power, action: power-off, targets: restarted, at: 40500ms, for: 3s, patience: 60s}
expect:
  recovery: {writes: 20s, redundancy: 120s}
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
report: {before: 8s, after: 15s}
