version: 1
title: Bits flip in messages between storage nodes
description: >
  For ten seconds, the network flips bits in what storage nodes send to each other: mostly in the items that leaders
  replicate. Each message has a checksum, so its receiver refuses a damaged one, and the leader sends it again. Without
  checksums a follower would store the wrong bytes, and serve them. Only the simulator can damage messages.
tags: [network, corruption, lesson]
topology: lean
seed: 1
load: {profile: read-heavy, rate: 180, users: 60, floor: 90, keys: 40, item-bytes: 16000, partitions: 2}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.99", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.9", mode: continuous}
    - {name: served, query: availability, tolerance: ">= 0.99", mode: during}
canaries: {window: 4s}
targets:
  storage: {select: role=storage}
method:
  - {name: bits flip, action: message-damage, targets: storage, at: 0s, for: 10s, with: {per-megabyte: 6, peers: role=storage}}
expect:
  recovery: {writes: 2s}
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
verify: {lesson: checksums}
report: {before: 4s, after: 5s}
