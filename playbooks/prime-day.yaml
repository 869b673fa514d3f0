version: 1
title: Traffic grows tenfold
description: >
  An on-demand table has one partition on the small nodes, and its traffic grows to three times what that partition takes.
  The table stays warm for twice its last peak, is split ahead of the traffic, and its replicas move to the nodes that have
  room. Few requests are throttled on the way up, and next to none at the top.
tags: [capacity, admission, splits, balancing]
topology: elastic
seed: 173
load: {profile: balanced, rate: 24, users: 90, floor: 24, keys: 600, item-bytes: 200, partitions: 1}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.99", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.8", mode: continuous}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
method:
  - {name: the sale begins, action: surge, at: 0s, for: 30s, with: {profile: balanced, rate: 216, ramp: 24s}}
expect:
  recovery: {writes: 2s}
  data: {lost: 0}
  throttled:
    - {until: 24s, at-most: 0.05}
    - {from: 24s, at-most: 0.01}
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
report: {before: 5s, after: 5s}
