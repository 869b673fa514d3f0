version: 1
title: Disks fill up below a database that writes
description: >
  Something else takes all the room on the disk of the node that leads most partitions, and later nearly all of it on
  another node's. Each node must notice, hand over its leaderships at once, and come back by itself when there is room.
  Nobody waits for a lease, and nothing that was acknowledged is lost.
tags: [disks, leader]
topology: small
seed: 13
load: {profile: mixed, rate: 240, users: 90, floor: 150, keys: 500}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.5", mode: continuous}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  leader: {select: role=storage, mode: leader-of(load)}
  other: {select: "role=storage, az=b", mode: one}
safety:
  max-duration: 5m
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - {name: a leader's disk is full, action: disk-full, targets: leader, at: 2s, for: 12s, patience: 20s}
  - {name: a disk is nearly full, action: disk-full, targets: other, at: 28s, for: 10s, patience: 30s, with: {left-mib: 12}}
expect:
  recovery: {writes: 10s, redundancy: 60s}
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
report: {before: 8s, after: 12s}
