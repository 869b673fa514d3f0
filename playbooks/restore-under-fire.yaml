version: 1
title: A zone loses power in the middle of a restore
description: >
  Transactions append to lists in several partitions. The table is restored twice, to an earlier second and by way of a
  backup, and zone a loses power while both are under way. Both tables must hold exactly what had been acknowledged at
  their restore point, with no partial transaction.
tags: [backups, restore, power, zone]
topology: small
seed: 18
load: {profile: list-append, rate: 50, users: 60, floor: 20, keys: 200, item-bytes: 4000, partitions: 3}
canaries: {interval: 1s, window: 3s}
steady-state-hypothesis:
  probes:
    - {name: serving, query: availability, tolerance: ">= 0.4", mode: continuous}   # a transaction needs the leaders of several partitions
targets:
  zone_a: {select: az=a}
safety:
  max-duration: 5m
method:
  - {name: back to an earlier second, action: restore, at: 4s, for: 26s, with: {to: 2s}}
  - {name: by way of a backup, action: restore, at: 4s, for: 26s}
  - {name: zone a goes dark, action: power-off, targets: zone_a, at: 4.1s, for: 12s, with: {unsynced: lose}}
expect:
  recovery: {writes: 20s}
  data: {lost: 0}
  alarms:
    - {name: cfa-zone-a, within: 30s, clears-within: 60s}
  quiet: [cfa-zone-b, cfa-zone-c]
report: {before: 5s, after: 4s}
