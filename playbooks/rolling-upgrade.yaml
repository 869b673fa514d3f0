version: 1
title: A new release goes to every node, under load
description: >
  One node first, then its zone, then the other zones, with time to bake after each. Leaders hand over before their
  node stops, and clients are sent to another router meanwhile. Not one request may fail.
tags: [deployment]
topology: small
seed: 71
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
    with: {label: v2, batch: zone, bake: 1s}
expect:
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
report: {before: 3s, after: 3s}
