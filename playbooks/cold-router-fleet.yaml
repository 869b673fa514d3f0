version: 1
title: Every router starts cold
description: >
  Under load, all routers lose their power at once, and boot with empty caches. A cache that spares the metadata service
  on good days would flood it now. Here MemDS is asked for every request, hit or miss, so that its load is the same
  before and after.
tags: [metadata, router, lesson]
topology: lean
seed: 41
load: {profile: balanced, rate: 180, users: 180, floor: 60, keys: 400, partitions: 40}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
targets:
  routers: {select: role=router}
safety:
  max-duration: 5m
  budget: {az: 3, quorum-loss: none, total-loss: none}
method:
  - {name: the routers are replaced, action: power-off, targets: routers, at: 1s, for: 100ms}
canaries: {threshold: 0.5}   # no router answers while they boot
expect:
  recovery: {writes: 10s}
  alarms: []
  quiet: [cfa-availability]
verify: {lesson: caches, dependencies: all}
report: {before: 12s, after: 18s}
