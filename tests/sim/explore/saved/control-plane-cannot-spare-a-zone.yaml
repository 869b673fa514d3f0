explore: 1
seed: 4741
storage: 3
admins: 3
clients: 3
partitions: 3
rate: 13.6
keys: 4
ops: {put: 0.093, update: 0.213, delete: 0.027, get: 0.407}
troubled_disks: true
upgrade: true
format: 4
older: [autoadmin-b, memds-a, storage-b1, storage-c1]
impatient: true
balancing: true
regions: true
encrypted: true
lease_s: 0.9
renewal_s: 0.2
delay_s: 0.0008
jitter_s: 0.0003
loss: 0.03
duplicate: 0.0
reorder: 0.05
sync_s: [0.0005, 0.0015]
stall: 0.0
core_wait_s: 0.002
safety_s: 9.761
method:
- action: deploy
  at: 0.498
  for: 0.0
  targets: [storage-a1, storage-b1]
  with: {}
- action: partition
  at: 0.809
  for: 0.819
  targets: [identity-a]
  with: {direction: both, from: storage}
- action: transfer
  at: 1.073
  for: 0.0
  targets: [leader]
  with: {of: 2}
- action: fsync-failure
  at: 1.273
  for: 2.4198
  targets: [storage-c1]
  with: {}
- action: transfer
  at: 1.489
  for: 0.0
  targets: [leader]
  with: {of: 2}
- action: lost-write
  at: 1.938
  for: 0.0
  targets: [leader]
  with: {of: 1}
- action: slow-disk
  at: 1.993
  for: 4.2878
  targets: [storage-b1]
  with:
    sync_s: [0.03, 0.06]
- action: partition
  at: 2.487
  for: 4.7573
  targets: [leader]
  with: {direction: outbound, from: storage, of: 2}
- action: power-off
  at: 2.556
  for: 0.7293
  targets: [autoadmin-b]
  with: {unsynced: lose}
- action: disk-error
  at: 2.692
  for: 0.2543
  targets: [leader]
  with: {of: 0, op: read}
- action: partition
  at: 2.817
  for: 2.265
  targets: [storage-d1, router-d, memds-d, autoadmin-d, storage-e1, storage-f1]
  with: {direction: inbound}
- action: roll-back
  at: 3.463
  for: 0.0
  targets: [memds-a, storage-a1]
  with: {}
- action: wall-jump
  at: 4.239
  for: 0.0
  targets: [leader]
  with: {seconds: 447.558, of: 1}
- action: roll-back
  at: 4.355
  for: 0.0
  targets: [autoadmin-a, autoadmin-b, autoadmin-c, memds-a, storage-a1, storage-b1, storage-c1]
  with: {}
- action: disable-key
  at: 4.553
  for: 2.314
  targets: []
  with: {}
- action: roll-back
  at: 5.215
  for: 0.0
  targets: [autoadmin-c, storage-a1]
  with: {}
- action: deploy
  at: 5.93
  for: 0.0
  targets: [autoadmin-b]
  with: {}
- action: fsync-failure
  at: 6.255
  for: 0.1035
  targets: [autoadmin-a]
  with: {}
- action: grow
  at: 6.562
  for: 4.192
  targets: []
  with: {zone: b, off_s: 1.131}
- action: disk-error
  at: 6.65
  for: 1.4079
  targets: [autoadmin-b]
  with: {of: 0, op: write}
- action: clock-rate
  at: 7.273
  for: 4.9209
  targets: [leader]
  with: {error: 0.0045, of: 1}
- action: activate
  at: 7.377
  for: 0.0
  targets: []
  with: {}
- action: grow
  at: 8.298
  for: 2.788
  targets: []
  with: {zone: c, off_s: 0.37}
- action: activate
  at: 8.465
  for: 0.0
  targets: []
  with: {}
- action: partition
  at: 9.118
  for: 1.5566
  targets: [autoadmin-a, storage-c1]
  with: {direction: both}
- action: slow-disk
  at: 9.32
  for: 9.5569
  targets: [storage-a1]
  with:
    sync_s: [0.03, 0.06]
dark: c
