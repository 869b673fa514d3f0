# As az-power-off, but the load's table has secondary indexes, and one more is added while the load runs.
version: 1
title: A zone loses power while indexes follow their table
description: >
  The load writes to a table with a local and two global indexes; a third global one is added and filled in under load.
  A zone loses power in the middle, taking leaders of the table and of its indexes along. Once all is quiet, every index
  must be exactly the projection of the table's items: no change lost, none applied twice or out of order.
tags: [power, zone, indexes]
topology: small
seed: 11
load:
  profile: indexed
  rate: 120        # each write is several: the item, its rows in four indexes, and the changes on their way there
  users: 60
  floor: 70
  keys: 600
canaries: {interval: 1s, window: 10s}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.5", mode: continuous}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  zone_b: {select: az=b}
safety:
  max-duration: 5m
  lease: 15s
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - {name: zone b goes dark, action: power-off, targets: zone_b, at: 2s, for: 20s, with: {unsynced: lose}}
expect:
  recovery: {writes: 20s, redundancy: 120s}
  data: {lost: 0}
  alarms: [cfa-availability, cfa-zone-b]
  quiet: [cfa-zone-a, cfa-zone-c]
report: {before: 10s, after: 8s}
