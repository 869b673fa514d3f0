version: 1
title: A release fails 2 % of the requests, and is rolled back
description: >
  Its routers fail one request in fifty: too few for an availability alarm, and hidden in the sum of three zones. The
  error rate of the first router that gets it has to trigger a rollback before a second zone is touched.
tags: [deployment]
topology: lean
seed: 72
load: {profile: mixed, rate: 180, users: 90, floor: 110, keys: 500}
canaries: {interval: 500ms, window: 3s}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.9", mode: continuous}
targets:
  everything: {select: all}
safety:
  max-duration: 6m
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - name: upgrade
    action: deploy
    targets: everything
    with: {label: v2, flaw: errors, batch: zone, node-bake: 1s, bake: 15s, latency: 5s, outcome: rolled-back}
expect:
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability, cfa-zone-b, cfa-zone-c]
report: {before: 3s, after: 5s}
