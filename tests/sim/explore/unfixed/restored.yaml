explore: 1
seed: 973915000163
storage: 4
admins: 3
clients: 2
partitions: 2
rate: 16.7
keys: 4
ops:
  put: 0.396
  cput: 0.236
  update: 0.214
  get: 0.221
archive: true
regions: true
backups: true
disaster: disks
lease_s: 0.9
renewal_s: 0.2
delay_s: 0.0023
jitter_s: 0.0196
loss: 0.0
duplicate: 0.0
reorder: 0.0
sync_s:
- 0.0005
- 0.0109
stall: 0.0
core_wait_s: 0.002
buggify: 0.1
preloaded: true
steady_load: true
leak_check: true
safety_s: 3.789
retries: 20
dark: storage-a1
method:
- action: links
  at: 0.313
  for: 3.8965
  targets:
  - archive
  with:
    delay_s: 0.1155
    jitter_s: 0.012
    loss: 0.0
- action: pause
  at: 0.313
  for: 0.4419
  targets:
  - storage-a1
  - storage-b1
  - storage-c1
  - storage-a2
  - autoadmin-a
  - autoadmin-b
  - autoadmin-c
  with: {}
  when:
    probe: any
    hit: 23
- action: partition
  at: 0.313
  for: 1.421
  targets:
  - hit
  with:
    direction: both
  when:
    probe: any
    hit: 5
- action: disk-error
  at: 0.386
  for: 0.1334
  targets:
  - storage-c1
  with:
    op: write
- action: links
  at: 0.491
  for: 0.8783
  targets:
  - archive
  with:
    delay_s: 1.0932
    jitter_s: 0.2949
    loss: 0.0
- action: partition
  at: 0.624
  for: 6.6451
  targets:
  - archive
  with:
    direction: outbound
    from:
    - storage-a2
- action: power-off
  at: 1.188
  for: 1.4625
  targets:
  - storage-c1
  - autoadmin-c
  with:
    unsynced: lose
- action: restore
  at: 1.353
  for: 0.0
  targets: []
  with:
    how: time
    back: 0.069
- action: power-off
  at: 1.363
  for: 0.723
  targets:
  - autoadmin-a
  with:
    unsynced: lose
    of: 0
- action: restore
  at: 1.782
  for: 0.0
  targets: []
  with:
    how: time
    back: 0.039
- action: partition
  at: 2.001
  for: 0.5847
  targets:
  - archive
  with:
    direction: inbound
    from:
    - storage-b1
- action: power-off
  at: 2.016
  for: 0.378
  targets:
  - autoadmin-c
  with:
    unsynced: lose
    of: 1
- action: power-off
  at: 2.777
  for: 5.256
  targets:
  - memds-d
  with:
    unsynced: lose
