version: 1
title: YCSB A and B at rising rates
description: >
  The rate of YCSB A (one read to a write) and then of YCSB B (nineteen reads to a write) rises until the cluster falls
  behind, over uniform keys with items of 900 bytes, as in the DynamoDB paper. Latency must stay low up to half of that
  throughput. The clients share this machine with the nodes, so saturation is that of both. The rates double
  every three seconds, so they suit a slow machine as well as one that is twenty times as fast.
tags: [capacity, latency, lesson]
topology: lean
seed: 175
load: {profile: ycsb-a, rate: 60, users: 120, floor: 30, keys: 2000}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
method:
  - name: YCSB A
    action: surge
    at: 0s
    for: 24s
    with: {profile: ycsb-a, rate: 48000, ramp: 24s, doubling: 3s, to-saturation: true}
  - name: YCSB B
    action: surge
    at: 28s
    for: 24s
    with: {profile: ycsb-b, rate: 64000, ramp: 24s, doubling: 3s, to-saturation: true}
expect:
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability]   # the load has few users, so its queue is in the clients
verify: {lesson: latency}
report: {before: 5s, after: 7s}
