explore: 1
seed: 510302000130
storage: 3
admins: 1
clients: 3
partitions: 2
rate: 10.7
keys: 48
ops:
  put: 0.206
  get: 0.352
  eget: 0.117
  twrite: 0.48
  tread: 0.159
transactions: bank
archive: true
upgrade: true
format: 4
older:
- router-a
- storage-a1
drains: true
streamed: true
backups: true
lease_s: 1.5
renewal_s: 0.3
delay_s: 0.0188
jitter_s: 0.0048
loss: 0.0
duplicate: 0.0
reorder: 0.0
sync_s:
- 0.0005
- 0.0066
stall: 0.002
small_limits: true
knobs:
  log_segment_bytes: 16384
  checkpoint_s: 0.2
  tail_step_bytes: 1500
  snapshot_rows: 1
  snapshot_look_s: 2.0
  parent_linger_s: 0.1
  cache_bytes: 300
  flush_bytes: 500
  message_bytes: 1000
  window_bytes: 8000
  scan_rows: 7
  backfill_rows: 2
  index_window_rows: 3
  expiry_page_rows: 2
  region_queue_keys: 1
  region_delivery_items: 3
  keep_secrets_s: 1.0
buggify: 0.1
preloaded: true
steady_load: true
bootstrap:
- action: pause
  at: 0
  for: 0.4956
  targets:
  - hit
  with: {}
  when:
    probe: any
    hit: 5
- action: partition
  at: 0
  for: 1.5
  targets:
  - hit
  with:
    direction: outbound
    from: storage
  when:
    probe: any
    hit: 5
- action: pause
  at: 0
  for: 0.1316
  targets:
  - hit
  with: {}
  when:
    probe: any
    hit: 21
safety_s: 7.718
retries: 20
dark: c
method:
- action: hand-over
  at: 0.503
  for: 0.0
  targets:
  - leader
  with:
    of: 11
    pick: 2
- action: power-off
  at: 0.851
  for: 0.3684
  targets:
  - leader
  with:
    unsynced: lose
    of: 7
  when:
    probe: any
    hit: 5
- action: partition
  at: 1.24
  for: 1.0849
  targets:
  - router-b
  with:
    direction: outbound
    from:
    - storage-a1
    - storage-c1
- action: hand-over
  at: 1.269
  for: 0.0
  targets:
  - leader
  with:
    of: 0
    pick: 0
- action: restore
  at: 1.269
  for: 0.0
  targets: []
  with:
    how: time
    back: 0.058
  when:
    probe: any
    hit: 17
- action: deploy
  at: 1.53
  for: 0.0
  targets:
  - router-a
  - storage-c1
  with: {}
- action: hand-over
  at: 1.666
  for: 0.0
  targets:
  - leader
  with:
    of: 9
    pick: 1
- action: partition
  at: 1.91
  for: 1.3069
  targets:
  - storage-b1
  with:
    direction: outbound
    from:
    - storage-a1
    - storage-b1
    - storage-c1
- action: transfer
  at: 1.927
  for: 0.0
  targets:
  - leader
  with:
    of: 5
- action: deploy
  at: 1.927
  for: 0.0
  targets:
  - storage-b1
  with: {}
  when:
    probe: any
    hit: 24
- action: midway-off
  at: 2.448
  for: 0.6549
  targets:
  - router-b
  with:
    messages: 13
  when:
    probe: any
    hit: 4
- action: transfer
  at: 2.483
  for: 0.0
  targets:
  - leader
  with:
    of: 8
- action: power-off
  at: 2.562
  for: 1.213
  targets:
  - storage-a1
  with:
    unsynced: lose
- action: drain
  at: 2.73
  for: 0.9606
  targets:
  - storage-a1
  with: {}
  when:
    probe: any
    hit: 27
- action: hand-over
  at: 2.831
  for: 0.0
  targets:
  - leader
  with:
    of: 8
    pick: 1
- action: wall-jump
  at: 2.92
  for: 0.0
  targets:
  - leader
  with:
    seconds: -2102.602
    of: 5
- action: wall-jump
  at: 2.92
  for: 0.0
  targets:
  - storage-c1
  with:
    seconds: 0.941
  when:
    probe: any
    hit: 6
- action: partition
  at: 3.168
  for: 2.919
  targets:
  - storage-a1
  - storage-b1
  - storage-c1
  with:
    direction: both
    from: storage
  when:
    probe: any
    hit: 14
- action: power-off
  at: 3.168
  for: 0.0533
  targets:
  - router-a
  with:
    unsynced: lose
- action: partition
  at: 3.168
  for: 1.8758
  targets:
  - archive
  with:
    direction: both
    from:
    - storage-b1
    - storage-c1
  when:
    probe: any
    hit: 15
- action: clock-rate
  at: 3.441
  for: 7.7393
  targets:
  - storage-a1
  - storage-b1
  - storage-c1
  with:
    error: -0.0045
  when:
    probe: any
    hit: 15
- action: partition
  at: 3.441
  for: 1.15
  targets:
  - autoadmin-a
  with:
    direction: both
  when:
    probe: any
    hit: 28
- action: restore
  at: 3.441
  for: 0.0
  targets: []
  with:
    how: latest
    back: 0.07
- action: slow-disk
  at: 3.441
  for: 2.3216
  targets:
  - storage-c1
  with:
    sync_s:
    - 0.01125
    - 0.0225
  when:
    probe: any
    hit: 7
- action: roll-back
  at: 3.757
  for: 0.0
  targets:
  - router-c
  - storage-a1
  with: {}
- action: power-off
  at: 3.757
  for: 1.7318
  targets:
  - storage-b1
  with:
    unsynced: lose
  when:
    probe: any
    hit: 19
- action: power-off
  at: 3.757
  for: 0.5269
  targets:
  - storage-a1
  - storage-b1
  - storage-c1
  - autoadmin-a
  with:
    unsynced: lose
  when:
    probe: any
    hit: 1
- action: power-off
  at: 4.174
  for: 0.0573
  targets:
  - storage-b1
  with:
    unsynced: lose
- action: power-off
  at: 5.124
  for: 0.084
  targets:
  - leader
  with:
    unsynced: lose
    of: 11
- action: hand-over
  at: 5.485
  for: 0.0
  targets:
  - leader
  with:
    of: 1
    pick: 0
- action: partition
  at: 5.485
  for: 5.492
  targets:
  - storage-a1
  - storage-b1
  - storage-c1
  with:
    direction: outbound
  when:
    probe: any
    hit: 6
- action: partition
  at: 5.564
  for: 0.695
  targets:
  - storage-a1
  with:
    direction: outbound
- action: partition
  at: 5.645
  for: 1.3385
  targets:
  - storage-a1
  - storage-b1
  - storage-c1
  with:
    direction: outbound
    from:
    - storage-c1
- action: restore
  at: 5.716
  for: 0.0
  targets: []
  with:
    how: time
    back: 0.515
- action: power-off
  at: 5.822
  for: 1.067
  targets:
  - leader
  with:
    unsynced: lose
    of: 5
- action: midway-off
  at: 5.9
  for: 2.5567
  targets:
  - router-a
  with:
    messages: 20
- action: partition
  at: 6.461
  for: 5.6585
  targets:
  - storage-c1
  with:
    direction: both
- action: activate
  at: 6.54
  for: 0.0
  targets: []
  with: {}
- action: clock-rate
  at: 6.999
  for: 1.062
  targets:
  - storage-b1
  with:
    error: 0.0045
- action: midway-off
  at: 7.102
  for: 0.7983
  targets:
  - router-c
  with:
    messages: 2
- action: power-off
  at: 7.102
  for: 0.0672
  targets:
  - hit
  with:
    unsynced: keep
  when:
    probe: any
    hit: 1
