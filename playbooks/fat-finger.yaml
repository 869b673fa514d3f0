version: 1
title: A faulty job overwrites and deletes, and the table comes back
description: >
  Under load, a job overwrites and deletes items all over the table for five seconds. Replication keeps every one of
  these writes. The table is then restored as of the second before the job began, and each item of the new table is
  compared with the load's history: it must be what had been acknowledged at that second.
tags: [backups, restore]
topology: small
seed: 18
load: {profile: mixed, rate: 100, users: 60, floor: 40, keys: 300, item-bytes: 300}
canaries: {interval: 1s, window: 3s}
steady-state-hypothesis:
  probes:
    - {name: serving, query: availability, tolerance: ">= 0.9", mode: continuous}
safety:
  max-duration: 4m
method:
  - {name: the faulty job, action: surge, at: 4s, for: 5s, with: {rate: 120, profile: careless, distribution: uniform}}
  - {name: back to the second before, action: restore, at: 10s, for: 12s, with: {to: 3.5s}}
expect:
  data: {lost: 0}
  alarms: []   # every request succeeds: no canary can notice such a job
  quiet: [cfa-zone-a, cfa-zone-b, cfa-zone-c]
report: {before: 4s, after: 4s}
