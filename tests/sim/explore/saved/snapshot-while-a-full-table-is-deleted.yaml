explore: 2
seed: 221
title: The old rows that a snapshot keeps do not fit on the disk
storage: 6
admins: 1
clients: 1
partitions: 1
rate: 4.2
keys: 4
ops: {put: 0.378, cput: 0.11, update: 0.272, get: 0.158, eget: 0.239}
indexed: true
tables: true
splits: true
earlier_disasters: 0
lease_s: 3.0
renewal_s: 0.5
delay_s: 0.0014
jitter_s: 0.0001
loss: 0.0
duplicate: 0.0
reorder: 0.0
sync_s: [0.0005, 0.0043]
stall: 0.0
small_limits: true
knobs: {checkpoint_s: 0.7, checkpoint_log_bytes: 3000, tail_step_bytes: 1500, snapshot_rows: 2, snapshot_look_s: 0.5,
  snapshot_log_bytes: 3000, parent_linger_s: 0.1, open_trees: 1, flush_after_s: 0.5, message_bytes: 200, window_bytes: 2000,
  scan_rows: 2, backfill_rows: 2, index_window_rows: 8, stream_page_entries: 20, region_queue_keys: 1, region_delivery_items: 1,
  sort_run_bytes: 1000, replace_after_s: 5.0, keep_secrets_s: 12.0, uncommitted_bytes: 4000, memory_bytes: 400000,
  verify_factor: 3, new_partitions_per_s: 2.0, preserved_bytes: 1000, stand_in_step_bytes: 3000}
buggify: 0.25
scrub_bytes_per_s: 1048576
steady_load: true
disk_bytes: 33554432
ballast: {item_bytes: 300000, items: 166, keys: 166}
outage:
- {action: power-off, at: 0.0, for: 10000.0, targets: nodes-10}
- action: power-off
  at: 13.0
  for: 0.1
  targets: storage-c1
  with: {wipe: true}
safety_s: 2.599
retries: 50
overtime_s: 10.0
targets:
  memds-a:
    select: [node=memds-a]
  autoadmin-a:
    select: [node=autoadmin-a]
  leader-1: {select: all, mode: 'leader-of(load:1)'}
  leader-3: {select: all, mode: 'leader-of(load:3)'}
  leader-11: {select: all, mode: 'leader-of(load:11)'}
  leader-9: {select: all, mode: 'leader-of(load:9)'}
  storage-c1:
    select: [node=storage-c1]
  storage-c2:
    select: [node=storage-c2]
  storage-a1:
    select: [node=storage-a1]
  nodes-10:
    select: [node=storage-a1, node=storage-a2]
method:
- action: split
  at: 1.146
  for: 1.028
  with: {of: 3, again: false, after_s: 0.0, 'off': storage}
- action: pause
  at: 1.309
  for: 0.4316
  targets: memds-a
  when: {hit: 3, within: 3.7609, otherwise: inject}
- action: power-off
  at: 1.457
  for: 0.1184
  targets: autoadmin-a
  with: {unsynced: lose}
- action: partition
  at: 1.509
  for: 1.6455
  targets: autoadmin-a
  with: {direction: both, from: role=storage}
- action: clock-skew
  at: 1.509
  targets: leader-1
  with: {stays: true, direction: back, by: 0.189}
  when: {hit: 7, within: 3.2188, otherwise: inject}
- {action: transfer, at: 1.676, targets: leader-3}
- action: transfer
  at: 1.676
  targets: leader-11
  when: {hit: 12, within: 1.132, otherwise: inject}
- action: clock-skew
  at: 1.825
  targets: leader-9
  with: {stays: true, direction: back, by: 11.873}
  when: {hit: 28, within: 2.0724, otherwise: inject}
- action: partition
  at: 1.825
  for: 1.1289
  targets: storage-c1
  with: {direction: both}
- action: power-off
  at: 1.825
  for: 3.2369
  targets: storage-c2
  with: {unsynced: keep}
  when: {hit: 2, within: 2.7715, otherwise: inject}
- action: pause
  at: 1.825
  for: 0.0938
  targets: storage-c1
  when: {hit: 10, within: 1.0695, otherwise: inject}
- action: split
  at: 2.0706
  for: 2.9
  with: {of: 7, again: false, after_s: 0.0246, 'off': storage}
  when: {hit: 2, within: 2.2734, otherwise: inject}
- action: partition
  at: 2.174
  for: 1.0978
  targets: storage-c1
  with: {direction: inbound, from: role=storage}
  when: {hit: 2, within: 1.9901, otherwise: inject}
- action: power-off
  at: 2.174
  for: 0.0701
  targets: hit
  with: {unsynced: keep}
  when: {hit: 17, within: 3.3884, otherwise: inject}
- action: bit-rot
  at: 2.367
  for: 0.3064
  targets: storage-a1
  with: {place: btree, mode: chunk-copy, count: 1, then: restart, seed: 1047506578}
  when: {hit: 3, within: 2.416, otherwise: inject}
- action: partition
  at: 2.367
  for: 0.9121
  targets: storage-c1
  with: {direction: outbound}
  when: {hit: 6, within: 1.2781, otherwise: inject}
