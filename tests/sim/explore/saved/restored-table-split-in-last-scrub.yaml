explore: 1
seed: 4659
storage: 6
admins: 1
clients: 2
partitions: 1
rate: 9.2
keys: 2
ops: {put: 0.37, get: 0.307}
archive: true
tables: true
troubled_disks: true
upgrade: true
format: 4
older: []
balancing: true
splits: true
backups: true
disaster: disks
lease_s: 1.5
renewal_s: 0.3
delay_s: 0.0007
jitter_s: 0.0033
loss: 0.0
duplicate: 0.0
reorder: 0.0
sync_s: [0.0005, 0.0039]
stall: 0.05
small_limits: true
safety_s: 8.044
method:
- action: slow-disk
  at: 0.736
  for: 0.8182
  targets: [storage-a1, storage-b1, storage-c1, storage-a2, storage-b2, storage-c2, autoadmin-a]
  with:
    sync_s: [0.06365, 0.1273]
- action: flapping
  at: 0.869
  for: 1.2847
  targets: [storage-b2]
  with: {period_s: 1.4166, direction: inbound}
- action: split
  at: 1.758
  for: 2.652
  targets: []
  with: {of: 9, again: true, after_s: 0.0148, 'off': storage}
- action: read-only-disk
  at: 2.284
  for: 0.1774
  targets: [leader]
  with: {of: 0}
- action: split
  at: 3.065
  for: 1.406
  targets: []
  with: {of: 9, again: false, after_s: 0.0006, 'off': autoadmin}
- action: power-off
  at: 3.173
  for: 1.2737
  targets: [autoadmin-a]
  with: {unsynced: lose}
- action: split
  at: 3.315
  for: 1.593
  targets: []
  with: {of: 4, again: true, after_s: 0.0164, 'off': storage}
- action: grow
  at: 3.589
  for: 3.812
  targets: []
  with: {zone: c, off_s: 0.593}
- action: restore
  at: 3.62
  for: 0.0
  targets: []
  with: {how: backup, back: 0.469}
- action: power-off
  at: 3.947
  for: 2.82
  targets: [leader]
  with: {unsynced: lose, of: 9}
- action: split
  at: 4.075
  for: 1.219
  targets: []
  with: {of: 8, again: false, after_s: 0.0122, 'off': ''}
- action: power-off
  at: 4.098
  for: 0.9449
  targets: [storage-c1]
  with: {unsynced: lose}
- action: partition
  at: 4.188
  for: 2.0064
  targets: [archive]
  with:
    direction: inbound
    from: [storage-a2]
- action: slow-disk
  at: 4.676
  for: 4.6627
  targets: [storage-b1, storage-b2]
  with:
    sync_s: [0.04975, 0.0995]
- action: delete-table
  at: 4.828
  for: 0.0
  targets: []
  with: {pick: 4}
- action: delete-table
  at: 5.353
  for: 0.0
  targets: []
  with: {pick: 2}
- action: partition
  at: 5.849
  for: 0.7488
  targets: [archive]
  with:
    direction: outbound
    from: [storage-a1, storage-a2, storage-c1, storage-c2]
- action: split
  at: 5.928
  for: 2.219
  targets: []
  with: {of: 10, again: false, after_s: 0.0, 'off': ''}
- action: partition
  at: 6.002
  for: 0.779
  targets: [autoadmin-a]
  with: {direction: both, from: storage}
- action: activate
  at: 6.047
  for: 0.0
  targets: []
  with: {}
- action: power-off
  at: 6.271
  for: 2.2241
  targets: [storage-a1, storage-a2, autoadmin-a]
  with: {unsynced: lose}
- action: disk-error
  at: 6.358
  for: 0.6897
  targets: [leader]
  with: {of: 2, op: read}
- action: make-table
  at: 6.531
  for: 0.0
  targets: []
  with: {pick: 2}
- action: activate
  at: 6.718
  for: 0.0
  targets: []
  with: {}
- action: delete-table
  at: 6.746
  for: 0.0
  targets: []
  with: {pick: 0}
- action: power-off
  at: 7.242
  for: 0.4334
  targets: [autoadmin-a]
  with: {unsynced: lose}
- action: wall-jump
  at: 7.371
  for: 0.0
  targets: [autoadmin-a]
  with: {seconds: 10.887}
- action: partition
  at: 7.576
  for: 3.3555
  targets: [archive]
  with: {direction: inbound}
- action: wall-jump
  at: 7.765
  for: 0.0
  targets: [storage-c2]
  with: {seconds: -2945.632}
