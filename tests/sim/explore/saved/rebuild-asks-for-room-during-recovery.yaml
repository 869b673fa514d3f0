explore: 2
seed: 634
title: A B-tree is rebuilt before its node has finished recovering
storage: 3
admins: 3
clients: 3
partitions: 3
rate: 5.0
keys: 48
ops: {put: 0.349, cput: 0.102, update: 0.145, delete: 0.071, get: 0.455, eget: 0.172, twrite: 0.584, tread: 0.496}
transactions: list-append
earlier_disasters: 0
lease_s: 1.5
renewal_s: 0.3
delay_s: 0.0034
jitter_s: 0.0004
loss: 0.0
duplicate: 0.0
reorder: 0.0
sync_s: [0.0005, 0.0184]
stall: 0.05
small_limits: true
knobs: {log_segment_bytes: 65536, flush_bytes: 3000, message_bytes: 200, scan_rows: 2, backfill_rows: 5, index_window_rows: 3,
  stream_page_entries: 20, region_delivery_items: 3, memory_bytes: 400000, verify_factor: 1}
buggify: 0.25
preloaded: true
steady_load: true
disk_bytes: 33554432
ballast: {item_bytes: 100000, items: 40, keys: 40}
outage:
- {action: power-off, at: 0.0, for: 10000.0, targets: storage-c1}
- {action: power-off, at: 8.0, for: 10000.0, targets: storage-b1}
safety_s: 7.426
retries: 50
overtime_s: 10.0
targets:
  router-a:
    select: [node=router-a]
  nodes-2:
    select: [node=router-a, node=router-b, node=router-c]
  storage-a1:
    select: [node=storage-a1]
  leader-7: {select: all, mode: 'leader-of(load:7)'}
  storage-c1:
    select: [node=storage-c1]
  storage-b1:
    select: [node=storage-b1]
method:
- action: burst
  at: 1.816
  for: 0.4686
  with: {factor: 4}
- action: power-off
  at: 1.827
  for: 0.7817
  targets: router-a
  with: {after-messages: 7}
- action: power-off
  at: 3.388
  for: 0.7022
  targets: nodes-2
  with: {after-messages: 6}
- action: bit-rot
  at: 3.388
  for: 0.0626
  targets: hit
  with: {place: btree, mode: truncate, count: 1, then: scrub, seed: 1020754786}
  when: {hit: 9, within: 1.7016, otherwise: inject}
- action: partition
  at: 3.388
  for: 2.5624
  targets: hit
  with: {direction: both}
  when: {within: 1.4619, otherwise: inject}
- action: power-off
  at: 4.0902
  for: 0.1553
  targets: hit
  with: {unsynced: keep}
  when: {hit: 5, within: 1.6844, otherwise: inject}
- action: power-off
  at: 4.763
  for: 4.6304
  targets: router-a
  with: {unsynced: lose}
- action: clock-drift
  at: 5.522
  for: 2.6186
  targets: storage-a1
  with: {monotonic: true, percent: 0.45, direction: ahead}
- action: power-off
  at: 6.205
  for: 0.2591
  targets: leader-7
  with: {others-cut-for: 4.389}
- action: power-off
  at: 6.4641
  for: 0.0583
  targets: hit
  with: {unsynced: lose}
  when: {hit: 24, within: 2.488, otherwise: inject}
- action: latency
  at: 7.26
  for: 4.8022
  targets: router-a
  with: {both-ways: true, delay: 0.0952, jitter: 0.0011, loss: 0.1, duplicate: 0.0, reorder: 0.3}
- action: partition
  at: 7.26
  for: 4.971
  targets: hit
  with: {direction: outbound}
  when: {hit: 2, within: 3.7552, otherwise: inject}
