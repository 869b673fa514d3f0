version: 1
title: One tenant heats up one partition
description: >
  A tenant with zipfian keys writes twice as much to one range of keys as a partition takes. The table has capacity to
  spare, but the partition throttles. It is split where its traffic is halved, and so are its children until none is hot.
  Then all of the tenant's traffic is served, and no acknowledged write was lost on the way.
tags: [capacity, splits]
topology: capped
seed: 172
load:
  profile: balanced
  rate: 30
  users: 90
  floor: 30
  keys: 800
  item-bytes: 200
  partitions: 4
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.99", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.4", mode: continuous}   # throttled requests count as failed
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
method:
  - name: the tenant arrives
    action: surge
    at: 1s
    for: 22s
    with: {rate: 120, partition: 2, distribution: zipfian, profile: puts}
expect:
  recovery: {writes: 2s}
  data: {lost: 0}
  throttled:
    - {from: 1s, until: 5s, at-least: 0.05}
    - {from: 16s, at-most: 0.01}
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
report: {before: 6s, after: 8s}
