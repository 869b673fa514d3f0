version: 1
title: Answers that never come
description: >
  The database is healthy, and one request in five is carried out without the client knowing: the connection is closed,
  or the answer is status 500. The application tries again. It does nothing twice, because each of its writes names the
  value that it replaces, and so it hardly notices. No acknowledged write is lost, and none comes back after another one
  replaced it. Canaries never try again: their alarms may fire.
tags: [api-fault, retries, application]
topology: small
seed: 61
load: {profile: careful, rate: 240, users: 90, floor: 150, keys: 200, retries: 5}
canaries: {threshold: 0.95}   # canaries do not try again, so they see every lost answer
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.9", mode: continuous}
    - {name: tried-again, query: availability, tolerance: ">= 0.97", mode: during}
targets:
  routers: {select: role=router}
safety:
  max-duration: 5m
method:
  - {name: connections are closed, action: api-fault, targets: routers, at: 2s, for: 12s, with: {what: cut-after, tables: [load], share: 0.2}}
  - {name: answers are status 500, action: api-fault, targets: routers, at: 18s, for: 12s, with: {what: error-after, tables: [load], share: 0.2}}
expect:
  recovery: {writes: 5s}
  data: {lost: 0}
  alarms: [cfa-availability]
  quiet: []
report: {before: 8s, after: 8s}
