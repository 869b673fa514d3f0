explore: 2
seed: 294
title: A disk is lost while a move waits for a log replica to make way
storage: 5
admins: 1
clients: 3
partitions: 2
rate: 13.8
keys: 8
ops: {put: 0.229, cput: 0.072, delete: 0.058, get: 0.517, eget: 0.349}
archive: true
tables: true
troubled_disks: true
impatient: true
backups: true
earlier_disasters: 2
lease_s: 1.5
renewal_s: 0.3
delay_s: 0.001
jitter_s: 0.0155
loss: 0.0
duplicate: 0.0
reorder: 0.0
sync_s: [0.0005, 0.0114]
stall: 0.0
knobs: {log_segment_bytes: 16384, checkpoint_s: 0.2, checkpoint_log_bytes: 500, tail_steps: 1, snapshot_rows: 2,
  snapshot_look_s: 0.5, snapshot_log_bytes: 3000, cache_bytes: 4000, open_trees: 3, flush_bytes: 500, message_bytes: 200,
  window_bytes: 2000, scan_rows: 2, index_window_rows: 3, expiry_page_rows: 5, stream_page_entries: 5, region_queue_keys: 1,
  region_delivery_items: 1, sort_run_bytes: 4000, replace_after_s: 1.0, keep_secrets_s: 12.0, uncommitted_bytes: 4000,
  verify_factor: 3, new_partitions_per_s: 2.0, new_partitions_burst: 5, preserved_bytes: 1}
preloaded: true
disk_bytes: 33554432
ballast: {item_bytes: 100000, items: 40, keys: 40}
outage:
- {action: power-off, at: 0.0, for: 10000.0, targets: storage-c1}
- action: power-off
  at: 9.0
  for: 0.1
  targets: storage-b2
  with: {wipe: true}
safety_s: 7.234
retries: 50
overtime_s: 10.0
targets:
  leader-9: {select: all, mode: 'leader-of(load:9)'}
  archive:
    select: [node=archive]
  leader-2: {select: all, mode: 'leader-of(load:2)'}
  storage-c1:
    select: [node=storage-c1]
  leader-1: {select: all, mode: 'leader-of(load:1)'}
  leader-0: {select: all, mode: 'leader-of(load:0)'}
  leader-10: {select: all, mode: 'leader-of(load:10)'}
  storage-a1:
    select: [node=storage-a1]
  autoadmin-a:
    select: [node=autoadmin-a]
  leader: {select: all, mode: leader-of(load)}
  storage-b2:
    select: [node=storage-b2]
method:
- action: power-off
  at: 1.975
  for: 0.1131
  targets: leader-9
  with: {others-cut-for: 1.3898}
  when: {hit: 6, within: 2.0564, otherwise: inject}
- action: partition
  at: 1.975
  for: 1.9541
  targets: archive
  with:
    direction: outbound
    from: [node=storage-a1, node=storage-a2, node=storage-b2, node=storage-c1]
- action: disk-full
  at: 1.975
  for: 0.8907
  targets: leader-2
  with: {left-mib: 0.0095367431640625}
  when: {hit: 10, within: 2.7961, otherwise: inject}
- {action: disk-read-only, at: 2.309, for: 0.2386, targets: leader-2}
- action: partition
  at: 2.485
  for: 0.5148
  targets: archive
  with: {direction: inbound}
- action: disk-error
  at: 2.485
  targets: leader-2
  with: {fails: syncs, once: true}
  when: {hit: 20, within: 2.3066, otherwise: inject}
- action: restore
  at: 2.757
  with: {how: time, back: 0.006}
- action: disk-error
  at: 2.757
  for: 0.1381
  targets: storage-c1
  with: {fails: reads}
  when: {hit: 17, within: 3.7803, otherwise: inject}
- action: power-off
  at: 3.033
  for: 1.44
  targets: leader-1
  with: {unsynced: lose}
- action: disk-error
  at: 3.156
  targets: leader-0
  with: {fails: syncs, once: true}
- action: restore
  at: 3.384
  with: {how: latest, back: 0.214}
- action: make-table
  at: 3.425
  with: {pick: 2}
- action: disk-error
  at: 3.575
  targets: leader-1
  with: {fails: syncs, once: true}
- action: power-off
  at: 3.575
  for: 0.3492
  targets: hit
  with: {unsynced: lose}
  when: {within: 1.1066, otherwise: inject}
- action: partition
  at: 4.032
  for: 5.0912
  targets: archive
  with: {direction: outbound}
- action: delete-table
  at: 4.463
  with: {pick: 4}
- action: power-off
  at: 4.473
  for: 2.0791
  targets: hit
  with: {unsynced: lose}
  when: {hit: 5, within: 1.2136, otherwise: inject}
- action: power-off
  at: 4.643
  for: 0.4326
  targets: leader-10
  with: {others-cut-for: 3.9439}
  when: {hit: 3, within: 2.806, otherwise: inject}
- action: power-off
  at: 4.646
  for: 0.242
  targets: leader-9
  with: {unsynced: lose}
- action: disk-error
  at: 4.84
  for: 1.2666
  targets: leader-1
  with: {fails: reads}
- action: partition
  at: 5.047
  for: 2.3971
  targets: archive
  with: {direction: outbound}
- action: slow-disk
  at: 5.047
  for: 5.1605
  targets: storage-a1
  with: {lag: 0.03, up-to: 0.06}
  when: {hit: 29, within: 2.9489, otherwise: inject}
- action: make-table
  at: 5.721
  with: {pick: 2}
- action: power-off
  at: 5.873
  for: 1.5549
  targets: autoadmin-a
  with: {unsynced: lose}
  when: {hit: 16, within: 1.8793, otherwise: inject}
- {action: disk-read-only, at: 5.873, for: 0.099, targets: leader-2}
- action: power-off
  at: 6.159
  for: 0.0527
  targets: leader-9
  with: {others-cut-for: 2.3096}
  when: {hit: 18, within: 2.4356, otherwise: inject}
- action: move
  at: 6.16
  with: {of: 3, pick: 2}
  when: {hit: 22, within: 1.251, otherwise: inject}
- action: power-off
  at: 6.16
  for: 1.7097
  targets: leader
  with: {unsynced: lose}
  when: {hit: 18, within: 1.4447, otherwise: inject}
- action: restore
  at: 6.922
  with: {how: time, back: 0.864}
  when: {hit: 6, within: 2.8125, otherwise: inject}
