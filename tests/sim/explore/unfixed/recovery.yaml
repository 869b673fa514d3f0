explore: 1
seed: 606744000018
storage: 4
admins: 3
clients: 1
partitions: 2
rate: 4.0
keys: 16
ops:
  put: 0.298
  cput: 0.249
  get: 0.486
upgrade: true
format: 2
older:
- autoadmin-a
- memds-a
- storage-b1
- storage-c1
splits: true
lease_s: 0.9
renewal_s: 0.2
delay_s: 0.0198
jitter_s: 0.0037
loss: 0.03
duplicate: 0.02
reorder: 0.05
sync_s:
- 0.0005
- 0.0226
stall: 0.002
knobs:
  checkpoint_log_bytes: 500
  tail_step_bytes: 1500
  tail_steps: 2
  snapshot_rows: 1
  snapshot_look_s: 0.5
  parent_linger_s: 0.5
  open_trees: 3
  flush_after_s: 0.5
  replace_after_s: 1.0
buggify: 0.25
steady_load: true
safety_s: 14.055
retries: 20
method:
- action: split
  at: 2.5
  for: 10.58
  targets: []
  with:
    of: 2
    again: true
    after_s: 0.0006
    'off': leader
- action: roll-back
  at: 3.475
  for: 0.0
  targets:
  - storage-b1
  with: {}
- action: deploy
  at: 4.835
  for: 0.0
  targets:
  - storage-a2
  with: {}
- action: power-off
  at: 4.835
  for: 1.101
  targets:
  - hit
  with:
    unsynced: lose
  when:
    probe: any
    hit: 10
- action: split
  at: 5.08
  for: 13.52
  targets: []
  with:
    of: 0
    again: true
    after_s: 0.005
    'off': leader
- action: bit-rot
  at: 6.445
  for: 1.167
  targets:
  - storage-a2
  with:
    place: btree
    mode: bit-flip
    count: 1
    then: ''
    seed: 847934892
- action: slow-disk
  at: 6.445
  for: 12.4575
  targets:
  - autoadmin-c
  - storage-a1
  - storage-c1
  with:
    sync_s:
    - 0.01125
    - 0.0225
  when:
    probe: any
    hit: 3
- action: split
  at: 7.475
  for: 11.955
  targets: []
  with:
    of: 7
    again: true
    after_s: 0.0013
    'off': ''
- action: power-off
  at: 7.475
  for: 0.6305
  targets:
  - leader
  with:
    unsynced: lose
  when:
    probe: any
    hit: 4
- action: deploy
  at: 7.935
  for: 0.0
  targets:
  - autoadmin-a
  - autoadmin-b
  - autoadmin-c
  - memds-a
  - storage-a1
  - storage-a2
  - storage-b1
  - storage-c1
  with: {}
- action: deploy
  at: 8.48
  for: 0.0
  targets:
  - storage-a2
  with: {}
- action: partition
  at: 8.48
  for: 8.164
  targets:
  - storage-a2
  with:
    direction: inbound
  when:
    probe: any
    hit: 4
- action: activate
  at: 10.3
  for: 0.0
  targets: []
  with: {}
- action: split
  at: 10.31
  for: 11.19
  targets: []
  with:
    of: 2
    again: false
    after_s: 0.0014
    'off': ''
- action: activate
  at: 10.575
  for: 0.0
  targets: []
  with: {}
- action: partition
  at: 10.575
  for: 15.492
  targets:
  - hit
  with:
    direction: both
  when:
    probe: any
    hit: 26
- action: slow-disk
  at: 10.685
  for: 7.254
  targets:
  - leader
  with:
    sync_s:
    - 0.19115
    - 0.3823
    of: 5
- action: activate
  at: 12.155
  for: 0.0
  targets: []
  with: {}
- action: activate
  at: 13.95
  for: 0.0
  targets: []
  with: {}
