version: 1
title: A zone can send but not receive, and the other way round
description: >
  For ten seconds every packet into zone b is lost, while what it sends still arrives; then the other way round. Half a
  connection is worse than none: a leader that only sends prevents elections, and one that only receives thinks it
  leads.
tags: [partition, one-way]
topology: small
seed: 19
load: {profile: mixed, rate: 240, users: 900, floor: 150, keys: 500}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.3", mode: continuous}   # zone b's clients are cut off, too
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  zone_b: {select: az=b}
safety:
  max-duration: 5m
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - {name: zone b is heard and hears nobody, action: partition, targets: zone_b, at: 2s, for: 10s, with: {from: ["az=a", "az=c"], direction: inbound}}
  - {name: zone b hears and is not heard, action: partition, targets: zone_b, at: 18s, for: 10s, with: {from: ["az=a", "az=c"], direction: outbound}}
expect:
  recovery: {writes: 20s, redundancy: 120s}
  data: {lost: 0}
  alarms: [cfa-availability, cfa-zone-b]
  quiet: []   # the other zones see two elections in a row
report: {before: 8s, after: 12s}
