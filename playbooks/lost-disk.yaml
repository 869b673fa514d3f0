version: 1
title: A disk is lost for good
description: >
  A storage node loses its disk, and comes back with an empty one. The link into its zone is narrow, so that these few
  megabytes take as long to copy as a real partition would. A log replica needs only the recent log, over a link
  as narrow: it puts every write on three disks again within seconds, long before the new replica has its B-tree.
tags: [disk, log-replica, repair, lesson]
topology: lean
seed: 24
load: {profile: puts, rate: 5, users: 60, floor: 3, keys: 1200, item-bytes: 30000, partitions: 1}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.8", mode: continuous}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  victim: {select: node=storage-b1}
  sources: {select: ["role=storage, az=a", "role=storage, az=c"]}
safety:
  max-duration: 6m
  budget: {az: 3, quorum-loss: none, total-loss: none}
method:
  - {name: the table is filled, action: surge, at: 0s, for: 8s, with: {profile: puts, rate: 150}}
  - {name: the link is narrow, action: bandwidth, targets: sources, at: 14s, for: 25s, with: {mbit: 20, peers: "role=storage, az=b"}}
  - {name: the disk is lost, action: disk-lost, targets: victim, at: 16s, for: 1s}
expect:
  recovery: {writes: 5s}
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
verify: {lesson: log-replicas}
report: {before: 4s, after: 5s}
