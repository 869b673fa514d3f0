version: 1
title: One customer's table fails, and the canaries see nothing
description: >
  The routers answer every request for the table orders with status 500. The canaries probe another table, which is
  well, and orders has too little traffic to spoil the overall availability. Only the alarm on what the customers of
  that table see can tell: it fires and clears, and no other does.
tags: [api-fault, alarms, customers]
topology: small
seed: 96
load:
  rate: 150
  users: 60
  floor: 100
  keys: 200
  neighbours: {orders: {partitions: 1}, invoices: {partitions: 1}}
canaries: {window: 4s, customers: true}   # the load's requests raise alarms, too
steady-state-hypothesis:
  probes:
    - {name: available, query: availability, tolerance: ">= 0.99", mode: edge}
    - {name: serving, query: availability, tolerance: ">= 0.8", mode: continuous}
targets:
  routers: {select: role=router}
method:
  - {name: customers place orders, action: surge, at: 0s, for: 45s, with: {table: orders, rate: 12}}
  - {name: customers read invoices, action: surge, at: 0s, for: 45s, with: {table: invoices, rate: 12}}
  - {name: orders fails, action: api-fault, targets: routers, at: 6s, for: 18s, with: {what: error-before, tables: [orders]}}
expect:
  data: {lost: 0}
  alarms:
    - {name: cfa-source-load-orders, within: 25s, clears-within: 20s}
  quiet: [cfa-source-load, cfa-source-load-load, cfa-source-load-invoices, cfa-availability, cfa-zone-a, cfa-zone-b, cfa-zone-c]
report: {before: 6s, after: 6s}
