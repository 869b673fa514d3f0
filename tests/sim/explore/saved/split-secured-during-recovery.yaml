explore: 2
seed: 14100996
title: A split is to be made durable on a node that is still recovering
storage: 4
admins: 3
clients: 1
partitions: 1
rate: 16.3
keys: 100
ops: {put: 0.307, cput: 0.146, update: 0.052, delete: 0.036, get: 0.127, eget: 0.247}
splits: true
api: true
earlier_disasters: 0
lease_s: 1.5
renewal_s: 0.3
delay_s: 0.0002
jitter_s: 0.0002
loss: 0.0
duplicate: 0.02
reorder: 0.0
sync_s: [0.0005, 0.0099]
stall: 0.0
knobs: {checkpoint_s: 0.7, checkpoint_log_bytes: 500, tail_step_bytes: 1500, snapshot_rows: 4, snapshot_look_s: 0.5,
  snapshot_log_bytes: 3000, parent_linger_s: 0.5, open_trees: 1, flush_bytes: 500, flush_after_s: 0.1, backfill_rows: 5,
  index_window_rows: 3, expiry_page_rows: 2, stream_page_entries: 20, region_queue_keys: 1, region_delivery_items: 3,
  sort_run_bytes: 4000, replace_after_s: 1.0, keep_secrets_s: 1.0, uncommitted_bytes: 400, memory_bytes: 400000,
  copy_bytes_per_s: 100000, verify_factor: 1, new_partitions_per_s: 2.0, new_partitions_burst: 5}
buggify: 0.25
scrub_bytes_per_s: 500
preloaded: true
steady_load: true
leak_check: true
safety_s: 10.89
retries: 50
overtime_s: 10.0
dark: storage-c1
targets:
  storage-c1:
    select: [node=storage-c1]
  leader-1: {select: all, mode: 'leader-of(load:1)'}
  router-a:
    select: [node=router-a]
  leader: {select: all, mode: leader-of(load)}
method:
- action: split
  at: 1.366
  for: 2.485
  with: {of: 2, again: true, after_s: 0.0065, 'off': leader}
- action: disk-error
  at: 2.261
  for: 1.2893
  targets: storage-c1
  with: {fails: syncs}
- action: split
  at: 2.396
  for: 2.868
  with: {of: 0, again: true, after_s: 0.0203, 'off': ''}
- action: split
  at: 3.713
  for: 1.209
  with: {of: 0, again: false, after_s: 0.0115, 'off': autoadmin}
- action: power-off
  at: 3.713
  for: 0.4719
  targets: hit
  with: {unsynced: lose}
  when: {hit: 4, within: 1.2005, otherwise: inject}
- action: disk-error
  at: 5.385
  for: 0.1178
  targets: leader-1
  with: {fails: syncs}
- action: power-off
  at: 5.739
  for: 0.2263
  targets: router-a
  with: {unsynced: lose}
- action: power-off
  at: 5.791
  for: 3.2183
  targets: router-a
  with: {after-messages: 13}
- action: power-off
  at: 5.791
  for: 0.0743
  targets: leader
  with: {unsynced: lose}
  when: {hit: 22, within: 3.979, otherwise: inject}
- action: split
  at: 5.861
  for: 2.216
  with: {of: 2, again: false, after_s: 0.0147, 'off': ''}
- action: power-off
  at: 6.32027
  for: 0.0817
  targets: hit
  with: {unsynced: keep}
  when: {probe: 'disk:Tree.replace'}
- action: partition
  at: 6.803
  for: 0.6703
  targets: router-a
  with: {direction: outbound, from: role=storage}
- action: split
  at: 7.16671
  for: 2.019
  with: {of: 11, again: true, after_s: 0.0008, 'off': ''}
  when: {probe: 'call:split-now'}
