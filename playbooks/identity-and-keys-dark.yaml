version: 1
title: The identity and key services lose power
description: >
  Every identity node, and with it the key service, loses its power under load on an encrypted table, for longer than
  any cache waits between two refreshes. Routers go on with the secrets that they have, and storage nodes with their
  data keys. Then zone b's router starts cold: it cannot authenticate until the services are back, and is the only one
  affected.
tags: [identity, encryption, static-stability]
topology: small
seed: 47
load: {profile: encrypted, rate: 120, users: 120, floor: 60, keys: 400}
canaries: {window: 3s, threshold: 0.5}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.5", mode: continuous}
targets:
  services: {select: role=identity}
  cold: {select: "role=router, az=b"}
safety:
  max-duration: 5m
  budget: {az: 3, quorum-loss: none, total-loss: none}
method:
  - {name: identity and keys go dark, action: power-off, targets: services, at: 1s, for: 22s}
  - {name: a router starts cold, action: power-off, targets: cold, at: 13s, for: 200ms}
expect:
  recovery: {writes: 5s}
  alarms: [{name: cfa-zone-b, within: 26s, clears-within: 15s}]
  quiet: [cfa-zone-a, cfa-zone-c]
verify: {dependencies: all}
report: {before: 6s, after: 10s}
