# Short: zone a, with its leaders and its clients, is an island whose leases are long; at the same moment the followers
# everywhere else lose power briefly. After booting, they must remember whose lease they backed, and wait it out.
version: 1
title: "Short: followers restart while an old leader's lease still holds"
tags: [partition, power, leader, short]
topology: long-lease.yaml
seed: 1
load: {profile: read-heavy, rate: 240, users: 120, floor: 50, keys: 30}
targets:
  island: {select: az=a}
  followers: {select: ["az=b,role=storage", "az=c,role=storage"]}
safety:
  max-duration: 4m
  budget: {az: 3, quorum-loss: any, total-loss: none}
method:
  - {name: zone a is an island, action: partition, targets: island, at: 1s, for: 25s, with: {from: ["az=b", "az=c"]}}
  - {name: the followers blink, action: power-off, targets: followers, at: 1500ms, for: 300ms}
report: {before: 4s, after: 8s}
