version: 1
title: A zone loses power under a benchmark's load
description: A light load of its own is recorded and judged, on nodes that somebody else keeps as busy as they can be.
topology: small
load: {profile: mixed, rate: 90, users: 90, floor: 60, keys: 200}
canaries: {interval: 500ms, window: 3s}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  zone_b: {select: az=b}
safety:
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - {name: zone b goes dark, action: power-off, targets: zone_b, at: 1s, for: 5s, with: {unsynced: lose}}
expect:
  recovery: {writes: 20s, whole: 120s}
  data: {lost: 0}
report: {before: 3s, after: 3s}
