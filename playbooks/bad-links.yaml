version: 1
title: A storage node's link is slow, lossy and narrow
description: >
  One storage node's packets come late, get lost, arrive twice and squeeze through a narrow link, while the routers of
  its zone cannot reach MemDS. Requests take longer, but every one is answered, and none takes effect twice.
tags: [network]
topology: small
seed: 20
load: {profile: mixed, rate: 120, users: 60, floor: 70, keys: 300}
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.8", mode: continuous}
    - {name: redundant, query: redundancy, tolerance: ">= 1", mode: edge}
targets:
  store: {select: node=storage-b1}
  routers: {select: "role=router, az=b"}
method:
  - {name: packets are late, action: latency, targets: store, at: 0s, for: 5s, with: {delay: 30ms, jitter: 20ms}}
  - {name: packets are lost, action: packet-loss, targets: store, at: 5s, for: 5s, with: {percent: 2}}
  - {name: packets come twice, action: packet-duplication, targets: store, at: 10s, for: 5s, with: {percent: 30}}
  - {name: MemDS is out of reach, action: dependency-cut, targets: routers, at: 10s, for: 5s, with: {name: memds}}
  - {name: the link is narrow, action: bandwidth, targets: store, at: 15s, for: 5s, with: {mbit: 4}}
expect:
  recovery: {writes: 10s, redundancy: 60s}
  data: {lost: 0}
  alarms: []
  quiet: [cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
report: {before: 5s, after: 12s}
