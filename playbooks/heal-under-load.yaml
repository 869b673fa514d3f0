version: 1
title: A replica that needs a snapshot heals while writes go on
description: >
  The storage of zone b is down until the log that it missed has been trimmed, and returns behind a narrow link. Copying
  the partition then takes longer than the log usually lasts. The leader must keep the log behind the snapshot, or one
  copy would follow another for as long as the load goes on.
tags: [power, network, repair]
topology: lean
seed: 47
load: {profile: puts, rate: 40, users: 30, floor: 20, keys: 1500, item-bytes: 30000, partitions: 1}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.8", mode: continuous}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  away: {select: "role=storage, az=b"}
  sources: {select: ["role=storage, az=a", "role=storage, az=c"]}
safety:
  max-duration: 6m
  budget: {az: 3, quorum-loss: none, total-loss: none}
method:
  - {name: zone b misses the log, action: power-off, targets: away, at: 1s, for: 30s}
  - {name: the link to it is narrow, action: bandwidth, targets: sources, at: 29s, for: 55s, with: {mbit: 20, peers: "role=storage, az=b"}}
expect:
  recovery: {writes: 10s, whole: 75s}   # from the power cut: while the link is still narrow
  data: {lost: 0}
  alarms: []
  quiet: [cfa-zone-a, cfa-zone-c]
report: {before: 5s, after: 6s}
