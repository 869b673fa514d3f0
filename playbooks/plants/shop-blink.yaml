# Short, and without the open loop, so that only the shop's checks can catch a seeded bug. Answers to checkouts are
# lost, which makes the SDK retry them, and the leaders of a zone go while index changes are on their way.
version: 1
title: "Short: the shop alone, with lost answers and new leaders"
tags: [shop, api-fault, power, short]
topology: lean
seed: 1
load: {rate: 0, locustfile: shop}
targets:
  routers: {select: role=router}
  zone_b: {select: "az=b,role=storage"}
safety:
  max-duration: 5m
method:
  - {name: answers are lost, action: api-fault, targets: routers, at: 0s, for: 10s, with: {what: cut-after, operations: [TransactWriteItems], share: 0.3, attempts: 1}}
  - {name: zone b's storage goes dark, action: power-off, targets: zone_b, at: 12s, for: 4s}
report: {before: 8s, after: 10s}
