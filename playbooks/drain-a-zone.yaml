version: 1
title: A zone is drained, stopped and returned to service
description: >
  Maintenance of a whole zone. Leaders leave zone b first, so that nobody waits for a lease when its machines stop. Its
  replicas stay, as the other zones have their own. Once the machines are back, so are the leaders. Clients that reach the
  other zones' routers notice nothing.
tags: [drain, maintenance, zone]
topology: small
seed: 51
load: {profile: mixed, rate: 240, users: 90, floor: 150, keys: 1000}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.8", mode: continuous}
    - {name: maintained, query: availability, tolerance: ">= 0.9", mode: during}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  zone_b: {select: az=b}
safety:
  max-duration: 5m
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - {name: zone b is drained, action: drain, targets: zone_b, at: 1s, for: 42s}
  - {name: its machines are stopped, action: restart, targets: zone_b, at: 12s, for: 20s}
expect:
  recovery: {writes: 2s, redundancy: 60s}
  data: {lost: 0}
  alarms:
    - {name: cfa-zone-b, within: 60s, clears-within: 90s}   # its router is off, wherever the leaders are
  quiet: [cfa-zone-a, cfa-zone-c]
report: {before: 8s, after: 10s}
