version: 1
title: A rack loses power under load
description: >
  Half of zone b loses power at one moment, its router and a storage node among it, and all it had not yet fsynced is
  gone. The zone's other rack stays up: no group may lose its quorum, and what was acknowledged must be there
  afterwards.
tags: [power, rack]
topology: small
seed: 21
load: {profile: mixed, rate: 240, users: 90, floor: 150, keys: 2000}
canaries: {interval: 1s, window: 10s}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.5", mode: continuous}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  rack_b1: {select: rack=b1}
safety:
  max-duration: 5m
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - {name: rack b1 goes dark, action: power-off, targets: rack_b1, at: 2s, for: 12s, with: {unsynced: lose, boot-stagger: 500ms}}
expect:
  recovery: {writes: 20s, redundancy: 120s}
  data: {lost: 0}
  alarms: []   # twelve seconds spoil one window, or two
  quiet: [cfa-zone-a, cfa-zone-c]
report: {before: 8s, after: 10s}
