# A game day as data. Every field but 'title' and 'method' has a default; docs/reference/fields/playbooks.md has them all.
# `blackstart plan az-power-off` prints what this one would do, touching nothing.
version: 1
title: A zone loses power under load
description: >
  Every machine of zone b loses power at the same moment, and all it had not yet fsynced is gone. The other two zones
  must go on serving within seconds; what was acknowledged must be there when the zone is back.
tags: [power, zone]
topology: small
seed: 42
load:
  profile: mixed
  rate: 240        # operations offered a second, over all zones, whether or not the answers come
  users: 90        # requests in flight at most; an arrival that finds none free is counted as skipped
  floor: 150       # offered less than this, and the run has proved nothing
  keys: 2000
canaries: {interval: 500ms, window: 3s}   # one in every zone; availability below 'threshold' in 2 of 3 windows is an alarm
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.5", mode: continuous}   # in any four seconds, also while leaders are elected
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  zone_b: {select: az=b}
safety:
  max-duration: 5m
  lease: 15s       # if the controller dies, faults are reverted after this
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - {name: zone b goes dark, action: power-off, targets: zone_b, at: 2s, for: 20s, with: {unsynced: lose}}
expect:
  recovery: {writes: 20s, redundancy: 15s, whole: 120s}
  data: {lost: 0}
  alarms:
    - {name: cfa-availability, within: 60s, clears-within: 90s}   # every canary through every router
    - {name: cfa-zone-b, within: 60s, clears-within: 90s}         # through zone b's, for the median canary
  quiet: [cfa-zone-a, cfa-zone-c]
report: {before: 8s, after: 8s}
