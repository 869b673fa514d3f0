explore: 2
seed: 1610
title: Two nodes lose their disks between the plan of a new group and its creation
storage: 5
admins: 1
clients: 3
partitions: 1
rate: 4.2
keys: 48
ops: {put: 0.323, cput: 0.206, get: 0.232, eget: 0.344}
archive: true
splits: true
backups: true
earlier_disasters: 0
lease_s: 1.5
renewal_s: 0.3
delay_s: 0.008
jitter_s: 0.0258
loss: 0.0
duplicate: 0.0
reorder: 0.0
sync_s: [0.0005, 0.0036]
stall: 0.002
core_wait_s: 0.002
small_limits: true
knobs: {log_segment_bytes: 65536, checkpoint_s: 0.2, checkpoint_log_bytes: 3000, snapshot_look_s: 2.0, cache_bytes: 300,
  open_trees: 1, message_bytes: 1000, scan_rows: 2, backfill_rows: 2, index_window_rows: 8, expiry_page_rows: 2,
  region_queue_keys: 4, region_delivery_items: 3, keep_secrets_s: 1.0, uncommitted_bytes: 400, copy_bytes_per_s: 100000,
  new_partitions_per_s: 2.0, new_partitions_burst: 2}
buggify: 0.1
preloaded: true
leak_check: true
safety_s: 5.55
retries: 50
overtime_s: 10.0
targets:
  storage-a2:
    select: [node=storage-a2]
  archive:
    select: [node=archive]
  leader-6: {select: all, mode: 'leader-of(load:6)'}
  autoadmin-a:
    select: [node=autoadmin-a]
  nodes-5:
    select: [node=autoadmin-a, node=storage-a2, node=storage-b2]
method:
- action: split
  at: 0.481
  for: 2.373
  with: {of: 6, again: false, after_s: 0.0032, 'off': ''}
- action: power-off
  at: 0.481
  for: 1.8767
  targets: hit
  with: {wipe: true}
  when: {hit: 30, within: 1.5241, otherwise: inject}
- action: clock-drift
  at: 0.948
  for: 5.1629
  targets: storage-a2
  with: {monotonic: true, percent: 0.45, direction: back}
- action: power-off
  at: 1.041
  for: 0.9226
  targets: archive
  with: {unsynced: lose}
- action: disk-error
  at: 1.938
  for: 1.9458
  targets: leader-6
  with: {fails: syncs}
- action: split
  at: 2.498
  for: 1.342
  with: {of: 3, again: false, after_s: 0.0271, 'off': autoadmin}
  when: {hit: 9, within: 1.3237, otherwise: inject}
- action: restore
  at: 2.498
  with: {how: time, back: 0.451}
- action: restore
  at: 2.508
  with: {how: backup, back: 0.291}
- action: pause
  at: 2.508
  for: 0.3237
  targets: archive
  when: {hit: 25, within: 1.1878, otherwise: inject}
- action: power-off
  at: 2.508
  for: 0.7403
  targets: storage-a2
  with: {wipe: true}
  when: {hit: 2, within: 1.068, otherwise: inject}
- action: partition
  at: 2.743
  for: 0.6613
  targets: archive
  with: {direction: outbound}
- action: latency
  at: 2.854
  for: 3.6466
  targets: archive
  with: {both-ways: true, delay: 0.7092, jitter: 0.0244}
  when: {hit: 23, within: 1.0379, otherwise: inject}
- action: power-off
  at: 2.965
  for: 0.827
  targets: autoadmin-a
  with: {unsynced: lose}
  when: {hit: 18, within: 2.5847, otherwise: inject}
- action: restore
  at: 2.965
  with: {how: latest, back: 0.319}
- action: split
  at: 3.198
  for: 2.492
  with: {of: 9, again: true, after_s: 0.0008, 'off': ''}
- action: power-off
  at: 3.792
  for: 0.3834
  targets: hit
  with: {unsynced: lose}
  when: {hit: 7, within: 2.4679, otherwise: inject}
- action: split
  at: 4.401
  for: 2.708
  with: {of: 11, again: false, after_s: 0.0243, 'off': storage}
- action: partition
  at: 4.904
  for: 0.6459
  targets: archive
  with:
    direction: both
    from: [node=storage-a2, node=storage-b1]
- action: power-off
  at: 4.904
  for: 0.4599
  targets: nodes-5
  with: {unsynced: lose}
  when: {hit: 6, within: 1.5966, otherwise: inject}
- action: burst
  at: 5.202
  for: 0.3037
  with: {factor: 4}
- action: slow-disk
  at: 5.5057
  for: 0.9516
  targets: hit
  with: {lag: 0.01495, up-to: 0.0299}
  when: {hit: 5, within: 1.2573, otherwise: inject}
