# Short: zone a is an island with its leaders, its router and its clients; the rest of the region elects new leaders.
# An isolated leader that keeps serving strong reads returns stale data.
version: 1
title: "Short: a zone with its leaders and its clients is an island"
tags: [partition, leader, short]
topology: small
seed: 1
load: {profile: read-heavy, rate: 240, users: 120, floor: 50, keys: 30}
targets:
  island: {select: az=a}
safety:
  max-duration: 4m
method:
  - name: zone a is an island
    action: partition
    targets: island
    at: 1s
    for: 12s
    with: {from: ["az=b", "az=c"]}   # clients included: those of zone a stay on the island
report: {before: 4s, after: 6s}
