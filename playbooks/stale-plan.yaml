version: 1
title: Two automations race, and the older plan comes last
description: >
  As in DynamoDB's DNS outage of October 2025: one automation makes a plan and is held up, another makes a newer one
  and carries it out, and then the first wakes up. Its plan has to be refused before it touches a node.
tags: [deployment]
topology: lean
seed: 76
load: {profile: mixed, rate: 180, users: 90, floor: 110, keys: 500}
canaries: {interval: 500ms, window: 3s}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.9", mode: continuous}
targets:
  routers: {select: role=router}
safety:
  max-duration: 6m
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - name: held-up
    action: deploy
    targets: routers
    with: {label: v2, bake: 1s, after: prompt, outcome: superseded}
  - name: prompt
    action: deploy
    targets: routers
    at: 1s
    with: {label: v3, bake: 1s}
expect:
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
report: {before: 3s, after: 3s}
