explore: 1
seed: 72605000060
storage: 4
admins: 1
clients: 1
partitions: 2
rate: 28.3
keys: 8
ops:
  put: 0.375
  update: 0.187
  delete: 0.042
  get: 0.418
  eget: 0.193
drains: true
encrypted: true
lease_s: 0.9
renewal_s: 0.2
delay_s: 0.006
jitter_s: 0.0011
loss: 0.03
duplicate: 0.02
reorder: 0.0
sync_s:
- 0.0005
- 0.02
stall: 0.002
knobs:
  checkpoint_log_bytes: 500
  tail_steps: 1
  snapshot_look_s: 0.5
  open_trees: 3
  backfill_rows: 2
  region_queue_keys: 1
  region_delivery_items: 3
scrub_bytes_per_s: 1048576
preloaded: true
steady_load: true
leak_check: true
bootstrap:
- action: partition
  at: 0
  for: 0.9353
  targets:
  - hit
  with:
    direction: both
  when:
    probe: any
    hit: 9
- action: partition
  at: 0
  for: 0.6849
  targets:
  - hit
  with:
    direction: both
  when:
    probe: any
    hit: 9
safety_s: 6.11
retries: 20
method:
- action: bit-rot
  at: 1.719
  for: 0.0755
  targets:
  - storage-a1
  with:
    place: log
    mode: bit-flip
    count: 3
    then: restart
    seed: 1047149657
- action: burst
  at: 2.005
  for: 0.2723
  targets: []
  with:
    factor: 12
- action: hand-over
  at: 2.089
  for: 0.0
  targets:
  - leader
  with:
    of: 11
    pick: 4
- action: fsync-failure
  at: 2.089
  for: 0.2336
  targets:
  - hit
  with: {}
  when:
    probe: any
    hit: 1
- action: hand-over
  at: 2.244
  for: 0.0
  targets:
  - leader
  with:
    of: 4
    pick: 2
- action: slow-disk
  at: 2.244
  for: 4.4116
  targets:
  - storage-a1
  - storage-b1
  - storage-c1
  - storage-a2
  - autoadmin-a
  with:
    sync_s:
    - 0.0167
    - 0.0334
  when:
    probe: any
    hit: 7
- action: partition
  at: 2.321
  for: 2.754
  targets:
  - identity-a
  with:
    direction: both
    from: storage
- action: bit-rot
  at: 3.536
  for: 0.4811
  targets:
  - storage-a1
  with:
    place: log
    mode: truncate
    count: 1
    then: scrub
    seed: 566709215
  when:
    probe: any
    hit: 6
- action: hand-over
  at: 3.536
  for: 0.0
  targets:
  - leader
  with:
    of: 7
    pick: 1
- action: hand-over
  at: 5.191
  for: 0.0
  targets:
  - leader
  with:
    of: 10
    pick: 0
  when:
    probe: any
    hit: 11
- action: disable-key
  at: 5.191
  for: 2.548
  targets: []
  with: {}
- action: power-off
  at: 5.191
  for: 0.2727
  targets:
  - hit
  with:
    unsynced: lose
  when:
    probe: any
    hit: 20
- action: disk-loss
  at: 5.373
  for: 0.9621
  targets:
  - storage-a1
  with: {}
- action: partition
  at: 5.539
  for: 1.09
  targets:
  - identity-a
  with:
    direction: both
    from: storage
- action: bit-rot
  at: 5.698
  for: 0.0644
  targets:
  - storage-a1
  with:
    place: log
    mode: chunk-copy
    count: 1
    then: ''
    seed: 820132069
