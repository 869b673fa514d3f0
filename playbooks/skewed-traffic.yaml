version: 1
title: Most of a table's writes go to one key
description: >
  A table pays for 120 writes a second and gets about 100, most of them for one key. That is more than an even share of the
  capacity, but far below a partition's cap. The table grows and is split, which halves the even share, and all nodes of
  global admission control restart. Since capacity is counted for the table as a whole, nothing is throttled.
tags: [capacity, admission, splits, lesson]
topology: growing
seed: 174
load:
  profile: puts
  rate: 24
  users: 90
  floor: 15
  keys: 450
  partitions: 3
  provisioned: {reads: 600, writes: 120}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.99", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.9", mode: continuous}
targets:
  gac: {select: role=gac}
safety:
  budget: {az: 3, quorum-loss: none, total-loss: none}
method:
  - {name: one key is in demand, action: surge, at: 0s, for: 24s, with: {rate: 74, partition: 2, distribution: hot, profile: puts}}
  - {name: GAC forgets everything, action: power-off, targets: gac, at: 4s, for: 2s}
expect:
  recovery: {writes: 2s}
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
verify: {lesson: admission}
report: {before: 4s, after: 5s}
