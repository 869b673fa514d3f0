explore: 1
seed: 3629
storage: 5
admins: 1
clients: 1
partitions: 3
rate: 13.3
keys: 2
ops: {put: 0.237, cput: 0.065, update: 0.056, delete: 0.027, get: 0.123, eget: 0.165, twrite: 0.289, tread: 0.325}
transactions: bank
pairs: 0.348
archive: true
expiry: true
troubled_disks: true
balancing: true
backups: true
encrypted: true
disaster: hole
lease_s: 3.0
renewal_s: 0.5
delay_s: 0.0006
jitter_s: 0.0008
loss: 0.0
duplicate: 0.0
reorder: 0.0
sync_s: [0.0005, 0.0107]
stall: 0.002
safety_s: 11.615
method:
- action: power-off
  at: 0.878
  for: 1.122
  targets: [leader]
  with: {unsynced: lose, of: 6}
- action: lost-write
  at: 1.265
  for: 0.0
  targets: [leader]
  with: {of: 0}
- action: lost-write
  at: 1.374
  for: 0.0
  targets: [leader]
  with: {of: 2}
- action: read-only-disk
  at: 2.289
  for: 2.4353
  targets: [storage-a1]
  with: {of: 0}
- action: links
  at: 3.083
  for: 3.5072
  targets: [archive]
  with: {delay_s: 0.4901, jitter_s: 0.3065, loss: 0.0}
- action: partition
  at: 3.744
  for: 0.5359
  targets: [archive]
  with: {direction: outbound}
- action: restore
  at: 3.804
  for: 0.0
  targets: []
  with: {how: time, back: 0.131}
- action: power-off
  at: 4.388
  for: 2.589
  targets: [autoadmin-a]
  with: {unsynced: lose, of: 11}
- action: filling-disk
  at: 4.497
  for: 0.6445
  targets: [leader]
  with: {of: 1, left: 10000}
- action: restore
  at: 4.668
  for: 0.0
  targets: []
  with: {how: backup, back: 0.278}
- action: power-off
  at: 4.674
  for: 1.475
  targets: [leader]
  with: {unsynced: lose, of: 5}
- action: read-only-disk
  at: 4.838
  for: 1.2922
  targets: [storage-a2]
  with: {of: 0}
- action: pause
  at: 5.322
  for: 0.9833
  targets: [storage-c2]
  with: {}
- action: midway-off
  at: 5.867
  for: 5.3537
  targets: [router-a]
  with: {messages: 13}
- action: pause
  at: 6.36
  for: 2.5451
  targets: [storage-a2]
  with: {}
- action: clock-rate
  at: 6.479
  for: 1.9182
  targets: [storage-c1]
  with: {error: 0.0045}
- action: restore
  at: 6.574
  for: 0.0
  targets: []
  with: {how: time, back: 0.0}
- action: lost-write
  at: 6.785
  for: 0.0
  targets: [leader]
  with: {of: 0}
- action: disable-key
  at: 6.928
  for: 0.336
  targets: []
  with: {}
- action: grow
  at: 7.609
  for: 2.22
  targets: []
  with: {zone: b, off_s: 1.539}
- action: full-disk
  at: 8.532
  for: 0.7294
  targets: [leader]
  with: {of: 2}
- action: power-off
  at: 8.704
  for: 1.916
  targets: [leader]
  with: {unsynced: lose, of: 0}
- action: pause
  at: 9.026
  for: 3.3811
  targets: [storage-a1, storage-a2, autoadmin-a]
  with: {}
- action: disable-key
  at: 9.29
  for: 2.044
  targets: []
  with: {}
- action: full-disk
  at: 9.333
  for: 0.7178
  targets: [storage-a2]
  with: {}
- action: partition
  at: 9.768
  for: 3.6684
  targets: [archive]
  with:
    direction: inbound
    from: [storage-a1, storage-b2, storage-c2]
- action: lost-write
  at: 10.088
  for: 0.0
  targets: [storage-a1]
  with: {of: 2}
- action: transfer
  at: 10.423
  for: 0.0
  targets: [leader]
  with: {of: 8}
- action: partition
  at: 10.636
  for: 2.075
  targets: [identity-a]
  with: {direction: both, from: storage}
- action: partition
  at: 10.753
  for: 3.5506
  targets: [archive]
  with: {direction: both}
- action: move
  at: 11.232
  for: 0.0
  targets: []
  with: {of: 0, pick: 0}
- action: clock-rate
  at: 11.303
  for: 2.5782
  targets: [leader]
  with: {error: -0.0045, of: 2}
- action: transfer
  at: 11.346
  for: 0.0
  targets: [leader]
  with: {of: 1}
