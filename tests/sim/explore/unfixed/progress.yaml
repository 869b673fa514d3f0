explore: 1
seed: 952377000018
storage: 6
admins: 1
clients: 2
partitions: 1
rate: 9.1
keys: 8
ops:
  put: 0.286
  cput: 0.227
  update: 0.117
  delete: 0.032
  get: 0.157
  eget: 0.156
encrypted: true
lease_s: 0.9
renewal_s: 0.2
delay_s: 0.0001
jitter_s: 0.0006
loss: 0.0
duplicate: 0.0
reorder: 0.0
sync_s:
- 0.0005
- 0.0152
stall: 0.05
knobs:
  snapshot_rows: 1
  flush_after_s: 0.1
  message_bytes: 200
  scan_rows: 2
  backfill_rows: 2
  stream_page_entries: 5
  keep_secrets_s: 1.0
buggify: 0.1
steady_load: true
safety_s: 8.347
retries: 20
dark: b
method:
- action: pause
  at: 1.133
  for: 0.07
  targets:
  - storage-a1
  - storage-a2
  - autoadmin-a
  with: {}
- action: give-key
  at: 1.73
  for: 0.0
  targets: []
  with: {}
- action: partition
  at: 2.328
  for: 1.026
  targets:
  - identity-a
  with:
    direction: both
    from: storage
  when:
    probe: any
    hit: 3
- action: pause
  at: 2.41
  for: 0.0603
  targets:
  - storage-a1
  - storage-b1
  - storage-c1
  - storage-a2
  - storage-b2
  - storage-c2
  - autoadmin-a
  with: {}
- action: pause
  at: 2.41
  for: 4.1862
  targets:
  - storage-a1
  - storage-a2
  - storage-b1
  with: {}
  when:
    probe: any
    hit: 6
- action: transfer
  at: 2.861
  for: 0.0
  targets:
  - leader
  with:
    of: 4
  when:
    probe: any
    hit: 1
- action: pause
  at: 2.861
  for: 1.0874
  targets:
  - storage-b1
  - storage-b2
  with: {}
- action: give-key
  at: 3.581
  for: 0.0
  targets: []
  with: {}
- action: pause
  at: 3.9484
  for: 1.4939
  targets:
  - storage-b1
  with: {}
  when:
    probe: any
    hit: 25
- action: partition
  at: 5.779489
  for: 1.632
  targets:
  - identity-a
  with:
    direction: both
    from: storage
  when:
    probe: reply:stand-in-needed
    hit: 1
- action: fsync-failure
  at: 5.779489
  for: 0.6201
  targets:
  - storage-a1
  - storage-b1
  - storage-c1
  - storage-a2
  - storage-b2
  - storage-c2
  with: {}
  when:
    probe: any
    hit: 8
- action: disable-key
  at: 7.15533
  for: 1.508
  targets: []
  with: {}
  when:
    probe: call:access-changed
    hit: 1
- action: partition
  at: 7.15533
  for: 1.395
  targets:
  - identity-a
  with:
    direction: both
    from: storage
  when:
    probe: any
    hit: 7
