version: 1
title: A release is slow only as a leader, and an alarm rolls it back
description: >
  A node that has just restarted leads nothing and looks healthy. The deployment gives it its partitions back before it
  bakes. The plan's own limit on latency is too generous here, so it is up to the canaries, which time out
  sooner.
tags: [deployment]
topology: lean
seed: 73
load: {profile: mixed, rate: 180, users: 90, floor: 110, keys: 500}
canaries: {interval: 300ms, window: 2s, timeout: 400ms}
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
    with: {label: v2, flaw: slow-leader, batch: zone, bake: 15s, latency: 1s, outcome: rolled-back}
expect:
  data: {lost: 0}
  alarms: [{name: cfa-availability, within: 30s}]
  quiet: []
report: {before: 3s, after: 5s}
