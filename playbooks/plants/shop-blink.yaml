# Short, and without the open loop, so that only the shop's checks can catch a seeded bug. Answers to checkouts are
# lost, which makes the SDK retry them. Then index changes wait at a cut between two zones, and their leaders go.
version: 1
title: "Short: the shop alone, with lost answers and new leaders"
tags: [shop, api-fault, partition, power, short]
topology: lean
seed: 1
load: {rate: 0, locustfile: shop}
targets:
  routers: {select: role=router}
  zone_a: {select: "az=a,role=storage"}
  storage: {select: role=storage}
safety:
  max-duration: 5m
  budget: {az: 3, quorum-loss: any, total-loss: any}
method:
  - {name: answers are lost, action: api-fault, targets: routers, at: 0s, for: 8s, with: {what: cut-after, operations: [TransactWriteItems], share: 0.3, attempts: 1}}
  - {name: zones a and b are cut apart, action: partition, targets: zone_a, at: 9s, for: 6s, with: {from: "az=b,role=storage"}}
  - {name: all storage goes dark, action: power-off, targets: storage, at: 14s, for: 2s}
report: {before: 8s, after: 12s}
