version: 1
title: The archive is out of reach
description: >
  The region's object store is unreachable for half a minute under load. No write waits for it: the cluster continues
  normally, keeping the log that it cannot archive. When the store is back every pending segment is uploaded, in order,
  and a copy of every partition built from the archive alone matches its three replicas.
tags: [archive, partition]
topology: small
seed: 23
load: {profile: mixed, rate: 240, users: 90, floor: 150, keys: 1000}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.8", mode: continuous}
    - {name: served, query: availability, tolerance: ">= 0.9", mode: during}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  archive: {select: role=archive}
safety:
  max-duration: 5m
  budget: {az: 0, quorum-loss: none, total-loss: none}   # the archive is in no zone, and no group may lose anything
method:
  - {name: nobody reaches the archive, action: partition, targets: archive, at: 2s, for: 30s}
expect:
  recovery: {writes: 10s, redundancy: 60s}
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
report: {before: 12s, after: 12s}
