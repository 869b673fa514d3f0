version: 1
title: Two zones of three lose power
description: >
  No partition has a quorum any more. Writes and strong reads must get a retryable error, never a wrong answer;
  eventual reads go on from the zone that is left. When the two zones are back, everything acknowledged is there.
tags: [power, zone, quorum]
topology: small
seed: 29
load: {profile: mixed, rate: 200, users: 900, floor: 100, keys: 1000}
canaries: {window: 5s}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.02", mode: continuous}   # eventual reads never stop
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  two_zones: {select: [az=b, az=c]}
safety:
  max-duration: 5m
  budget: {az: 2, quorum-loss: any, total-loss: none}   # the point of this game day
method:
  - {name: zones b and c go dark, action: power-off, targets: two_zones, at: 2s, for: 10s, with: {unsynced: lose}}
expect:
  recovery: {writes: 60s, redundancy: 120s, whole: 120s}
  data: {lost: 0}
  alarms: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
  quiet: []
report: {before: 8s, after: 12s}
