explore: 2
seed: 12100921
title: A replica moves to the node of a log replica that has just begun to vote
storage: 6
admins: 1
clients: 1
partitions: 3
rate: 20.0
keys: 100
ops: {put: 0.254, update: 0.16, delete: 0.058, get: 0.206, eget: 0.131}
archive: true
disaster: disks
earlier_disasters: 0
lease_s: 1.5
renewal_s: 0.3
delay_s: 0.0246
jitter_s: 0.0069
loss: 0.005
duplicate: 0.02
reorder: 0.0
sync_s: [0.0005, 0.0011]
stall: 0.05
knobs: {log_segment_bytes: 16384, checkpoint_log_bytes: 500, tail_steps: 2, snapshot_rows: 1, snapshot_look_s: 2.0,
  snapshot_log_bytes: 300, parent_linger_s: 0.5, cache_bytes: 4000, flush_bytes: 500, flush_after_s: 0.5, message_bytes: 200,
  window_bytes: 8000, scan_rows: 2, backfill_rows: 5, index_window_rows: 8, stream_page_entries: 20, region_queue_keys: 1,
  region_delivery_items: 3, keep_secrets_s: 12.0, memory_bytes: 400000, copy_bytes_per_s: 100000, verify_factor: 3,
  new_partitions_per_s: 2.0, new_partitions_burst: 2}
buggify: 0.25
preloaded: true
safety_s: 5.527
retries: 50
overtime_s: 10.0
targets:
  nodes-1:
    select: [node=storage-a1, node=storage-a2]
method:
- action: move
  at: 0.674
  with: {of: 0, pick: 2}
- action: move
  at: 0.674
  with: {of: 3, pick: 4}
  when: {hit: 13, within: 1.7954, otherwise: inject}
- action: bit-rot
  at: 1.072334
  for: 0.0982
  targets: hit
  with: {place: log, mode: truncate, count: 3, then: restart, seed: 101765285}
  when: {probe: 'disk:_entries'}
- action: power-off
  at: 2.817
  for: 0.1755
  targets: nodes-1
  with: {unsynced: keep}
