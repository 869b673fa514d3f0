version: 1
title: Another table bursts on the same nodes
description: >
  Two provisioned tables share every storage node. The neighbour has saved five minutes of unused capacity and spends it at
  once, faster than the nodes can write. It gets what they have to spare and is throttled beyond that. The load's table
  stays within what it pays for, and none of its requests is throttled.
tags: [capacity, admission]
topology: shared
seed: 171
load:
  profile: balanced
  rate: 60
  users: 90
  floor: 60
  keys: 200
  item-bytes: 200
  partitions: 3
  provisioned: {reads: 150, writes: 90}
  neighbours:
    noisy: {partitions: 3, provisioned: {reads: 30, writes: 30}}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.99", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.3", mode: continuous}   # the neighbour's throttled requests count as failed
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
method:
  - {name: the neighbour bursts, action: surge, at: 1s, for: 15s, with: {table: noisy, profile: puts, rate: 200}}
expect:
  recovery: {writes: 2s}
  data: {lost: 0}
  throttled:
    - {table: load, at-most: 0}
    - {table: noisy, at-least: 0.3, at-most: 0.7}   # with no burst at all, 0.85 would be
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
verify: {fair-share: all}
report: {before: 6s, after: 8s}
