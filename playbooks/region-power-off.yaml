version: 1
title: The whole region loses power under load
description: >
  All three zones lose power at the same moment, in the middle of traffic, and everything that was not fsynced is gone.
  This is the black start: nothing is left running that could help. What was acknowledged must be there afterwards.
tags: [power, region]
topology: small
seed: 7
load: {profile: mixed, rate: 240, users: 90, floor: 100, keys: 2000}
canaries: {interval: 1s, window: 5s}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
targets:
  region: {select: all}
safety:
  max-duration: 5m
  budget: {az: 3, quorum-loss: any, total-loss: any}   # the point of this game day
method:
  - {name: the region goes dark, action: power-off, targets: region, at: 2s, for: 8s, with: {unsynced: lose}}
expect:
  recovery: {writes: 90s, redundancy: 120s}
  data: {lost: 0}
  alarms: [{name: cfa-availability, within: 60s, clears-within: 120s}]
  quiet: []
report: {before: 8s, after: 15s}
