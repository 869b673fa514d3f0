version: 1
title: A zone loses power while two releases run
description: >
  Zone a has the new release and bakes when zone b loses power, so every quorum is one old replica and one new. The
  alarm rolls the release back, because the cause is unknown. The rollback must not stop a replica that a
  quorum needs: that waits until zone b is back.
tags: [deployment]
topology: lean
seed: 75
load: {profile: mixed, rate: 180, users: 90, floor: 110, keys: 500}
canaries: {interval: 500ms, window: 2s, timeout: 1s}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.5", mode: continuous}
targets:
  everything: {select: all}
  zone-b: {select: az=b}
safety:
  max-duration: 6m
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - name: upgrade
    action: deploy
    targets: everything
    with: {label: v2, batch: zone, node-bake: 1s, bake: 30s, error-rate: 1, latency: 5s, outcome: rolled-back}
  # On a slow machine zone a is still restarting by then, and the cut waits for it.
  - {name: power-cut, action: power-off, targets: zone-b, at: 14s, for: 9s, patience: 60s}
expect:
  data: {lost: 0}
  alarms: [{name: cfa-zone-b, within: 45s}]
  quiet: []
report: {before: 3s, after: 5s}
