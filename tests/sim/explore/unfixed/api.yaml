explore: 1
seed: 177982000078
storage: 4
admins: 3
clients: 3
partitions: 1
rate: 5.9
keys: 8
ops:
  put: 0.097
  update: 0.251
  get: 0.26
  eget: 0.325
api: true
lease_s: 3.0
renewal_s: 0.5
delay_s: 0.0058
jitter_s: 0.003
loss: 0.03
duplicate: 0.0
reorder: 0.05
sync_s:
- 0.0005
- 0.0101
stall: 0.05
small_limits: true
knobs:
  log_segment_bytes: 16384
  checkpoint_s: 0.7
  tail_step_bytes: 1500
  snapshot_rows: 4
  parent_linger_s: 0.1
  cache_bytes: 4000
  open_trees: 1
  flush_bytes: 500
  flush_after_s: 0.5
  message_bytes: 200
  expiry_page_rows: 5
  sort_run_bytes: 1000
buggify: 0.25
steady_load: true
safety_s: 3.419
retries: 20
dark: storage-a2
method:
- action: pause
  at: 0.917
  for: 0.0957
  targets:
  - identity-a
  with: {}
- action: power-off
  at: 1.81
  for: 0.0936
  targets:
  - router-c
  with:
    unsynced: lose
- action: wall-jump
  at: 1.882
  for: 0.0
  targets:
  - storage-c1
  with:
    seconds: 6.222
- action: partition
  at: 1.9036
  for: 1.0161
  targets:
  - storage-a1
  - storage-b1
  - storage-c1
  - storage-a2
  with:
    direction: outbound
    from: storage
  when:
    probe: any
    hit: 4
- action: midway-off
  at: 2.703
  for: 1.9391
  targets:
  - router-b
  with:
    messages: 15
  when:
    probe: any
    hit: 19
- action: power-off
  at: 2.703
  for: 1.1676
  targets:
  - hit
  with:
    unsynced: lose
  when:
    probe: any
    hit: 4
- action: transfer
  at: 2.959
  for: 0.0
  targets:
  - leader
  with:
    of: 1
- action: midway-off
  at: 3.301
  for: 4.7849
  targets:
  - router-c
  with:
    messages: 7
- action: partition
  at: 3.301
  for: 0.3324
  targets:
  - leader
  with:
    direction: both
    from: storage
  when:
    probe: any
    hit: 3
- action: power-off
  at: 3.301
  for: 1.8291
  targets:
  - leader
  with:
    unsynced: lose
  when:
    probe: any
    hit: 5
- action: power-off
  at: 3.328
  for: 0.1083
  targets:
  - router-c
  with:
    unsynced: lose
- action: fsync-failure
  at: 3.328
  for: 2.3695
  targets:
  - hit
  with: {}
  when:
    probe: any
    hit: 10
