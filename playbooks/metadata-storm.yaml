version: 1
title: All nodes return to the metadata service at once
description: >
  September 2015: after a short network disruption, DynamoDB's storage servers all asked for their membership at once,
  took themselves out of service when the answers were late, and asked again. Here MemDS is unreachable for six seconds,
  and when the network is back two of its three nodes have lost their power, so that the whole region uses the last one.
  Storage nodes need no permission to serve, routers go on from their caches, nothing is asked twice, and the two nodes
  that boot empty copy the map from their peer. Meanwhile a restore creates another table.
tags: [metadata, partition, incident]
topology: small
seed: 43
load: {profile: mixed, rate: 120, users: 60, floor: 60, keys: 400, partitions: 8}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.8", mode: continuous}
    - {name: served, query: availability, tolerance: ">= 0.95", mode: during}
targets:
  fleet: {select: role=memds}
  most: {select: ["role=memds, az=a", "role=memds, az=b"]}
safety:
  max-duration: 5m
  budget: {az: 3, quorum-loss: none, total-loss: none}
method:
  - {name: nobody reaches MemDS, action: partition, targets: fleet, at: 1s, for: 6s}
  - {name: another table is created, action: restore, at: 2s, for: 18s}
  - {name: two thirds of MemDS are gone, action: power-off, targets: most, at: 6s, for: 6s}
expect:
  recovery: {writes: 5s}
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
verify: {dependencies: all}
report: {before: 12s, after: 14s}
