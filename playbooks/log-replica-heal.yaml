version: 1
title: A zone is down, and then a node of another zone fails, too
description: >
  With zone b down, log replicas stand in for its replicas within seconds, so that every write is on three disks again.
  Then a storage node of zone a loses its power as well. Without log replicas every partition on it would stop, and
  could not even decide its own repair; with them writes must go on.
tags: [power, zone, log-replica]
topology: small
seed: 23
load: {profile: mixed, rate: 240, users: 90, floor: 150, keys: 1000}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.5", mode: continuous}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  zone_b: {select: az=b}
  one_more: {select: node=storage-a1}
safety:
  max-duration: 5m
  budget: {az: 2, quorum-loss: any, total-loss: none}   # it must not come to that; the guard cannot know
method:
  - {name: zone b goes dark, action: power-off, targets: zone_b, at: 2s, for: 26s, with: {unsynced: lose}}
  - {name: one more node fails, action: power-off, targets: one_more, at: 12s, for: 10s, with: {unsynced: lose}}
expect:
  recovery: {writes: 10s, redundancy: 30s, whole: 120s}
  data: {lost: 0}
  alarms: [cfa-availability, cfa-zone-b]
  quiet: []   # the other zones see two elections in a row
report: {before: 8s, after: 8s}
