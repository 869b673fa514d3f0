explore: 1
seed: 310066000001
storage: 3
admins: 1
clients: 1
partitions: 2
rate: 4.3
keys: 8
ops:
  put: 0.226
  update: 0.242
  delete: 0.105
  get: 0.439
  eget: 0.234
archive: true
streamed: true
disaster: disks
lease_s: 1.5
renewal_s: 0.3
delay_s: 0.0177
jitter_s: 0.0031
loss: 0.03
duplicate: 0.0
reorder: 0.0
sync_s:
- 0.0005
- 0.0241
stall: 0.0
knobs:
  log_segment_bytes: 16384
  checkpoint_s: 0.2
  checkpoint_log_bytes: 500
  snapshot_rows: 1
  snapshot_log_bytes: 3000
  open_trees: 1
  flush_after_s: 0.5
  backfill_rows: 2
  index_window_rows: 8
  stream_page_entries: 20
  region_delivery_items: 3
  keep_secrets_s: 1.0
buggify: 0.25
scrub_bytes_per_s: 500
steady_load: true
safety_s: 4.921
retries: 20
dark: b
method:
- action: power-off
  at: 0.667
  for: 3.5003
  targets:
  - archive
  with:
    unsynced: lose
- action: transfer
  at: 1.268
  for: 0.0
  targets:
  - leader
  with:
    of: 0
- action: power-off
  at: 1.444
  for: 6.1028
  targets:
  - archive
  with:
    unsynced: lose
- action: clock-rate
  at: 1.444
  for: 3.6824
  targets:
  - storage-a1
  with:
    error: -0.0045
  when:
    probe: any
    hit: 2
- action: partition
  at: 1.582
  for: 0.6853
  targets:
  - archive
  with:
    direction: inbound
    from:
    - storage-a1
  when:
    probe: any
    hit: 22
- action: partition
  at: 1.651
  for: 1.4819
  targets:
  - archive
  with:
    direction: both
    from:
    - storage-a1
    - storage-b1
- action: power-off
  at: 1.685318
  for: 0.9747
  targets:
  - leader
  with:
    unsynced: lose
    of: 5
  when:
    probe: scrub-began
    hit: 1
- action: links
  at: 1.685318
  for: 4.4378
  targets:
  - archive
  with:
    delay_s: 0.1319
    jitter_s: 0.0163
    loss: 0.0
  when:
    probe: any
    hit: 9
- action: pause
  at: 1.685318
  for: 0.1029
  targets:
  - hit
  with: {}
  when:
    probe: any
    hit: 11
- action: pause
  at: 1.798
  for: 0.7644
  targets:
  - storage-c1
  with: {}
- action: power-off
  at: 2.368
  for: 0.0627
  targets:
  - leader
  with:
    unsynced: lose
    of: 5
- action: blink
  at: 2.4307
  for: 0.1246
  targets:
  - leader
  with:
    cut_s: 3.6937
    of: 2
  when:
    probe: any
    hit: 3
