explore: 2
seed: 2000043
plant: wait-for-lost-log
fails: archive-lag
storage: 3
admins: 1
clients: 1
partitions: 3
rate: 26.2
keys: 16
ops: {put: 0.071, cput: 0.191, update: 0.13, get: 0.218, eget: 0.117}
archive: true
splits: true
earlier_disasters: 0
lease_s: 0.9
renewal_s: 0.2
delay_s: 0.006
jitter_s: 0.0003
loss: 0.005
duplicate: 0.0
reorder: 0.05
sync_s: [0.0005, 0.0076]
stall: 0.0
small_limits: true
knobs: {tail_step_bytes: 300, new_partitions_burst: 2, preserved_bytes: 1000}
buggify: 0.1
steady_load: true
safety_s: 5.01
retries: 50
overtime_s: 10.0
targets:
  archive:
    select: [node=archive]
method:
- action: split
  at: 2.61
  for: 2.75
  with: {of: 9, again: false, after_s: 0.0062, 'off': ''}
- action: power-off
  at: 2.61
  for: 1.9137
  targets: archive
  with: {unsynced: lose}
  when: {hit: 27, within: 2.3297, otherwise: inject}
- action: power-off
  at: 2.809
  for: 2.8295
  targets: archive
  with: {unsynced: lose}
