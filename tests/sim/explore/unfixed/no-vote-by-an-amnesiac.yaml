explore: 1
seed: 72605000137
storage: 4
admins: 1
clients: 2
partitions: 1
rate: 21.4
keys: 100
ops:
  put: 0.13
  update: 0.128
  delete: 0.031
  get: 0.219
  eget: 0.296
troubled_disks: true
splits: true
lease_s: 1.5
renewal_s: 0.3
delay_s: 0.0006
jitter_s: 0.0002
loss: 0.03
duplicate: 0.02
reorder: 0.05
sync_s:
- 0.0005
- 0.0142
stall: 0.002
core_wait_s: 0.002
knobs:
  checkpoint_s: 0.7
  checkpoint_log_bytes: 500
  snapshot_rows: 4
  snapshot_look_s: 0.5
  backfill_rows: 2
  stream_page_entries: 5
buggify: 0.1
preloaded: true
steady_load: true
leak_check: true
safety_s: 9.691
retries: 20
method:
- action: power-off
  at: 1.88
  for: 2.5468
  targets:
  - storage-b1
  with:
    unsynced: lose
  when:
    probe: any
    hit: 25
- action: split
  at: 3.12
  for: 2.246
  targets: []
  with:
    of: 11
    again: true
    after_s: 0.0053
    'off': ''
- action: full-disk
  at: 5.807
  for: 0.859
  targets:
  - storage-b1
  with: {}
- action: power-off
  at: 5.807
  for: 0.0909
  targets:
  - hit
  with:
    unsynced: keep
  when:
    probe: any
    hit: 12
- action: split
  at: 6.666
  for: 1.168
  targets: []
  with:
    of: 3
    again: true
    after_s: 0.0086
    'off': ''
  when:
    probe: any
    hit: 30
- action: bit-rot
  at: 6.666
  for: 0.0539
  targets:
  - hit
  with:
    place: log
    mode: bit-flip
    count: 1
    then: restart
    seed: 391458028
  when:
    probe: any
    hit: 22
- action: bit-rot
  at: 7.834
  for: 0.0599
  targets:
  - hit
  with:
    place: btree
    mode: chunk-copy
    count: 1
    then: ''
    seed: 734133283
  when:
    probe: any
    hit: 7
- action: lost-write
  at: 7.857
  for: 0.0
  targets:
  - leader
  with:
    of: 2
- action: bit-rot
  at: 7.857
  for: 0.1204
  targets:
  - storage-b1
  with:
    place: log
    mode: truncate
    count: 3
    then: restart
    seed: 43693382
  when:
    probe: any
    hit: 1
- action: lost-write
  at: 8.727
  for: 0.0
  targets:
  - leader
  with:
    of: 2
  when:
    probe: any
    hit: 20
- action: full-disk
  at: 8.727
  for: 0.1332
  targets:
  - storage-a1
  - storage-b1
  - storage-c1
  - storage-a2
  with: {}
- action: read-only-disk
  at: 9.368
  for: 0.2372
  targets:
  - storage-a1
  with:
    of: 2
- action: disk-loss
  at: 9.6052
  for: 0.5679
  targets:
  - storage-c1
  with: {}
  when:
    probe: any
    hit: 2
