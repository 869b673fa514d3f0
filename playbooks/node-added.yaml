version: 1
title: Storage nodes are added under load
description: >
  Each zone has one storage node, and a surge of writes is over its capacity: the table's burst beyond its share is
  throttled. Then every zone gets a second node. Half of the replicas move there while they are written to, and the same
  surge is served.
tags: [capacity, balancing]
topology: shared
seed: 172
load: {profile: mixed, rate: 60, users: 90, floor: 60, keys: 400, item-bytes: 200, partitions: 4, provisioned: {reads: 100, writes: 60}}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.99", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.5", mode: continuous}   # throttled requests count as failed
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
method:
  - {name: writes surge, action: surge, at: 0s, for: 28s, with: {profile: puts, rate: 130}}
  - {name: every zone grows, action: grow, at: 7s, for: 16s, with: {storage: 1}}
expect:
  recovery: {writes: 2s}
  data: {lost: 0}
  throttled:
    - {from: 3s, until: 7s, at-least: 0.1}
    - {from: 23s, at-most: 0.02}
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
report: {before: 6s, after: 6s}
