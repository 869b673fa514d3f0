version: 1
title: Every storage node and router restarts, one after the other
description: >
  Maintenance: each node is asked to stop, hands its leaderships over, exits, and boots again, zone by zone. Nobody
  should have to wait for a lease, and clients should hardly notice.
tags: [restart, maintenance]
topology: small
seed: 31
load: {profile: mixed, rate: 240, users: 90, floor: 150, keys: 1000}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.8", mode: continuous}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  servers: {select: [role=storage, role=router]}
safety:
  max-duration: 9m
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - {name: maintenance, action: rolling-restart, targets: servers, at: 2s, with: {every: 5s, down: 500ms, patience: 5m}}
expect:
  recovery: {writes: 20s, redundancy: 120s}
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability]
report: {before: 8s, after: 10s}
