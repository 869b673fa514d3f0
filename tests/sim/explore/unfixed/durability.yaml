explore: 1
seed: 88938000079
storage: 3
admins: 1
clients: 3
partitions: 3
rate: 5.1
keys: 8
ops:
  put: 0.36
  cput: 0.146
  update: 0.113
  delete: 0.028
  get: 0.422
upgrade: true
format: 4
older:
- memds-a
- storage-b1
- storage-c1
splits: true
regions: true
lease_s: 3.0
renewal_s: 0.5
delay_s: 0.0022
jitter_s: 0.0009
loss: 0.0
duplicate: 0.02
reorder: 0.0
sync_s:
- 0.0005
- 0.0059
stall: 0.05
small_limits: true
knobs:
  checkpoint_s: 0.2
  checkpoint_log_bytes: 3000
  tail_step_bytes: 1500
  tail_steps: 2
  snapshot_look_s: 2.0
  cache_bytes: 300
  flush_bytes: 500
  backfill_rows: 2
  stream_page_entries: 20
  region_queue_keys: 1
  region_delivery_items: 3
steady_load: true
bootstrap:
- action: pause
  at: 0
  for: 1.5
  targets:
  - hit
  with: {}
  when:
    probe: any
    hit: 1
- action: power-off
  at: 0
  for: 1.5
  targets:
  - hit
  with:
    unsynced: lose
  when:
    probe: any
    hit: 25
- action: power-off
  at: 0
  for: 1.3484
  targets:
  - hit
  with:
    unsynced: lose
  when:
    probe: any
    hit: 3
safety_s: 5.94
retries: 20
method:
- action: split
  at: 0.787
  for: 2.595
  targets: []
  with:
    of: 0
    again: true
    after_s: 0.0087
    'off': ''
- action: partition
  at: 0.898
  for: 0.32
  targets:
  - storage-d1
  - router-d
  - memds-d
  - autoadmin-d
  - storage-e1
  - storage-f1
  with:
    direction: inbound
- action: deploy
  at: 0.912
  for: 0.0
  targets:
  - autoadmin-a
  - memds-a
  - storage-a1
  - storage-b1
  - storage-c1
  with: {}
- action: disk-loss
  at: 1.218
  for: 0.1304
  targets:
  - storage-a1
  with: {}
  when:
    probe: any
    hit: 1
- action: power-off
  at: 1.281
  for: 0.0779
  targets:
  - autoadmin-a
  with:
    unsynced: lose
- action: split
  at: 1.281
  for: 1.629
  targets: []
  with:
    of: 7
    again: false
    after_s: 0.0282
    'off': leader
  when:
    probe: any
    hit: 14
- action: transfer
  at: 2.097
  for: 0.0
  targets:
  - leader
  with:
    of: 7
- action: power-off
  at: 2.097
  for: 5.158
  targets:
  - storage-d1
  with:
    unsynced: lose
  when:
    probe: any
    hit: 26
- action: split
  at: 2.373
  for: 1.784
  targets: []
  with:
    of: 6
    again: false
    after_s: 0.0234
    'off': storage
- action: bit-rot
  at: 2.478
  for: 0.5065
  targets:
  - storage-a1
  with:
    place: btree
    mode: chunk-copy
    count: 3
    then: restart
    seed: 805126413
- action: deploy
  at: 3.619
  for: 0.0
  targets:
  - memds-a
  - storage-c1
  with: {}
- action: slow-disk
  at: 4.054
  for: 1.0892
  targets:
  - leader
  with:
    sync_s:
    - 0.1737
    - 0.3474
    of: 7
- action: power-off
  at: 4.087
  for: 1.185
  targets:
  - autoadmin-d
  with:
    unsynced: lose
- action: deploy
  at: 4.533
  for: 0.0
  targets:
  - autoadmin-a
  with: {}
- action: split
  at: 4.533
  for: 1.874
  targets: []
  with:
    of: 11
    again: false
    after_s: 0.0271
    'off': ''
  when:
    probe: any
    hit: 28
- action: split
  at: 4.702
  for: 1.154
  targets: []
  with:
    of: 3
    again: true
    after_s: 0.0006
    'off': ''
  when:
    probe: any
    hit: 3
- action: transfer
  at: 4.702
  for: 0.0
  targets:
  - leader
  with:
    of: 9
- action: activate
  at: 5.586
  for: 0.0
  targets: []
  with: {}
- action: activate
  at: 5.894
  for: 0.0
  targets: []
  with: {}
- action: fsync-failure
  at: 5.894
  for: 1.2965
  targets:
  - hit
  with: {}
  when:
    probe: any
    hit: 5
