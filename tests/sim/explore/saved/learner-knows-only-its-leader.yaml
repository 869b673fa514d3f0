explore: 2
seed: 227
title: A split child's new replica must be rebuilt before it learns who the members are
storage: 6
admins: 1
clients: 1
partitions: 2
rate: 20.3
keys: 100
ops: {put: 0.068, cput: 0.239, update: 0.212, get: 0.165, eget: 0.163, twrite: 0.467, tread: 0.491}
transactions: list-append
archive: true
tables: true
streamed: true
earlier_disasters: 0
lease_s: 1.5
renewal_s: 0.3
delay_s: 0.0038
jitter_s: 0.0003
loss: 0.03
duplicate: 0.02
reorder: 0.05
sync_s: [0.0005, 0.0106]
stall: 0.05
small_limits: true
knobs: {checkpoint_s: 0.2, tail_step_bytes: 300, snapshot_look_s: 2.0, flush_after_s: 0.1, message_bytes: 200, index_window_rows: 3,
  region_queue_keys: 1, region_delivery_items: 3, sort_run_bytes: 4000, replace_after_s: 1.0, keep_secrets_s: 1.0,
  memory_bytes: 400000, new_partitions_per_s: 2.0}
buggify: 0.1
preloaded: true
disk_bytes: 33554432
ballast: {item_bytes: 300000, items: 166, keys: 166}
outage:
- {action: power-off, at: 0.0, for: 10000.0, targets: archive}
safety_s: 5.009
retries: 50
overtime_s: 10.0
targets:
  storage-c1:
    select: [node=storage-c1]
  router-a:
    select: [node=router-a]
  leader-3: {select: all, mode: 'leader-of(load:3)'}
  leader-1: {select: all, mode: 'leader-of(load:1)'}
  storage-a2:
    select: [node=storage-a2]
  leader-6: {select: all, mode: 'leader-of(load:6)'}
  archive:
    select: [node=archive]
  autoadmin-a:
    select: [node=autoadmin-a]
method:
- action: clock-skew
  at: 0.896
  targets: storage-c1
  with: {stays: true, direction: back, by: 844.018}
- action: power-off
  at: 0.928
  for: 2.1315
  targets: router-a
  with: {after-messages: 3}
- action: make-table
  at: 1.554
  with: {pick: 2}
  when: {hit: 14, within: 2.1565, otherwise: inject}
- action: power-off
  at: 1.554
  for: 1.448
  targets: leader-3
  with: {unsynced: lose}
- action: burst
  at: 1.578
  for: 0.2921
  with: {factor: 4}
- {action: transfer, at: 1.931, targets: leader-1}
- action: partition
  at: 1.931
  for: 1.6259
  targets: hit
  with: {direction: both, from: role=storage}
  when: {within: 2.295, otherwise: inject}
- action: make-table
  at: 3.024
  with: {pick: 0}
  when: {hit: 10, within: 1.3555, otherwise: inject}
- action: delete-table
  at: 3.024
  with: {pick: 2}
- action: delete-table
  at: 3.198
  with: {pick: 1}
- action: partition
  at: 3.198
  for: 2.9335
  targets: hit
  with: {direction: both}
  when: {hit: 13, within: 1.0326, otherwise: inject}
- action: power-off
  at: 3.286
  for: 3.8041
  targets: router-a
  with: {after-messages: 15}
- action: power-off
  at: 3.286
  for: 1.7092
  targets: storage-a2
  with: {wipe: true}
  when: {hit: 15, within: 1.6862, otherwise: inject}
- action: partition
  at: 3.382
  for: 0.3293
  targets: storage-a2
  with: {direction: inbound, from: role=storage}
- action: disk-error
  at: 3.545
  for: 0.2092
  targets: leader-6
  with: {fails: syncs}
- action: make-table
  at: 3.955
  with: {pick: 2}
  when: {hit: 2, within: 3.3431, otherwise: inject}
- {action: pause, at: 3.955, for: 3.437, targets: router-a}
- action: partition
  at: 3.955
  for: 5.2427
  targets: hit
  with: {direction: both}
  when: {hit: 5, within: 2.2717, otherwise: inject}
- action: latency
  at: 4.127
  for: 1.8551
  targets: archive
  with: {both-ways: true, delay: 0.0802, jitter: 0.0698}
- {action: pause, at: 4.198, for: 1.1758, targets: router-a}
- action: power-off
  at: 4.283
  for: 0.249
  targets: autoadmin-a
  with: {unsynced: lose}
- action: power-off
  at: 4.532
  for: 1.7797
  targets: hit
  with: {unsynced: lose}
  when: {hit: 3, within: 3.1045, otherwise: inject}
