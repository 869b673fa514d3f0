version: 1
title: A release writes what the old one cannot read
description: >
  Its sender was switched on before every node had the reader: as a leader it replicates log entries with a new field.
  Its followers cannot decode them, so none is acknowledged. The release has to go no further than its first node, and
  nothing may be lost.
tags: [deployment]
topology: lean
seed: 74
load: {profile: mixed, rate: 180, users: 90, floor: 110, keys: 500}
canaries: {interval: 500ms, window: 3s, threshold: 0.5}   # its writes stall, but never half of all requests
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.5", mode: continuous}
targets:
  everything: {select: all}
safety:
  max-duration: 6m
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - name: upgrade
    action: deploy
    targets: everything
    with: {label: v2, flaw: unreadable, batch: zone, bake: 15s, outcome: rolled-back}
expect:
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability]
report: {before: 3s, after: 5s}
