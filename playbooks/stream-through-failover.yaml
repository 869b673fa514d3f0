version: 1
title: A stream is read while its leaders fail
description: >
  A consumer follows the table's stream while a zone loses power with its leaders, and while the storage nodes of another
  one restart. It starts again from its checkpoints every few seconds; a second consumer reads the whole stream at the
  end. Both must get every acknowledged change exactly once, and the changes of each item in order.
tags: [streams, power, zone]
topology: small
seed: 18
load: {profile: streamed, rate: 120, users: 60, floor: 50, keys: 300, item-bytes: 300}
canaries: {interval: 1s, window: 3s}
steady-state-hypothesis:
  probes:
    - {name: serving, query: availability, tolerance: ">= 0.5", mode: continuous}
targets:
  zone_b: {select: az=b}
  storage_c: {select: "role=storage,az=c"}
safety:
  max-duration: 5m
  budget: {az: 2, quorum-loss: any, total-loss: none}   # on a slow machine zone b may not be back when c's nodes go
method:
  - {name: zone b goes dark, action: power-off, targets: zone_b, at: 1s, for: 10s, with: {unsynced: lose}}
  - {name: the storage of zone c restarts, action: restart, targets: storage_c, at: 23s, for: 1s}
expect:
  recovery: {writes: 20s}
  data: {lost: 0}
  alarms:
    - {name: cfa-zone-b, within: 30s, clears-within: 60s}
  quiet: [cfa-zone-a]
report: {before: 4s, after: 6s}
