explore: 2
seed: 1000024
plant: held-out-6075927
fails: recovery
storage: 4
admins: 1
clients: 2
partitions: 2
rate: 5.6
keys: 4
ops: {put: 0.246, cput: 0.053, update: 0.099, delete: 0.062, get: 0.327, twrite: 0.299, tread: 0.123}
transactions: list-append
pairs: 0.168
archive: true
troubled_disks: true
upgrade: true
format: 5
older: [autoadmin-a]
drains: true
impatient: true
streamed: true
balancing: true
backups: true
disaster: disks
earlier_disasters: 1
archive_damage: remove
lease_s: 1.5
renewal_s: 0.3
delay_s: 0.0007
jitter_s: 0.0004
loss: 0.0
duplicate: 0.0
reorder: 0.0
sync_s: [0.0005, 0.0186]
stall: 0.0
knobs: {open_trees: 1, flush_bytes: 3000, window_bytes: 2000, backfill_rows: 5, index_window_rows: 3, region_delivery_items: 3,
  sort_run_bytes: 1000, memory_bytes: 400000, verify_factor: 1, new_partitions_burst: 5}
scrub_bytes_per_s: 500
steady_load: true
safety_s: 5.631
retries: 50
overtime_s: 10.0
targets:
  nodes-1:
    select: [node=memds-a, node=router-a]
  leader-1: {select: all, mode: 'leader-of(load:1)'}
  leader-2: {select: all, mode: 'leader-of(load:2)'}
  nodes-4:
    select: [node=storage-a1, node=storage-b1, node=storage-c1, node=storage-a2, node=autoadmin-a]
  autoadmin-a:
    select: [node=autoadmin-a]
  storage-a1:
    select: [node=storage-a1]
  router-b:
    select: [node=router-b]
  nodes-8:
    select: [node=storage-a2, node=storage-b1]
  leader: {select: all, mode: leader-of(load)}
  nodes-10:
    select: [node=autoadmin-a, node=memds-a, node=router-a, node=router-b, node=storage-a1, node=storage-a2, node=storage-b1,
      node=storage-c1]
  storage-c1:
    select: [node=storage-c1]
  nodes-12:
    select: [node=autoadmin-a, node=storage-a1, node=storage-c1]
method:
- {action: roll-back, at: 0.349, targets: nodes-1}
- action: disk-error
  at: 0.349
  targets: leader-1
  with: {fails: syncs, once: true}
  when: {hit: 7, within: 1.96, otherwise: inject}
- action: hand-over
  at: 0.543
  targets: leader-2
  with: {pick: 4}
  when: {hit: 19, within: 1.8782, otherwise: inject}
- action: latency
  at: 2.65
  for: 0.6297
  targets: nodes-4
  with: {both-ways: true, delay: 0.0646, jitter: 0.0034, loss: 0.0, duplicate: 0.0, reorder: 0.0}
  when: {hit: 7, within: 2.0579, otherwise: inject}
- action: partition
  at: 2.811
  for: 1.4619
  targets: autoadmin-a
  with: {direction: outbound}
- {action: disk-full, at: 2.835, for: 2.9307, targets: storage-a1}
- action: power-off
  at: 2.835
  for: 1.2526
  targets: router-b
  with: {after-messages: 2}
  when: {hit: 4, within: 1.1059, otherwise: inject}
- action: latency
  at: 3.329
  for: 1.3062
  targets: nodes-8
  with: {both-ways: true, delay: 0.006, jitter: 0.0185, loss: 0.1, duplicate: 0.0, reorder: 0.3}
  when: {hit: 4, within: 1.8747, otherwise: inject}
- action: power-off
  at: 3.329
  for: 0.2518
  targets: leader
  with: {unsynced: lose}
  when: {hit: 8, within: 3.2896, otherwise: inject}
- action: roll-back
  at: 3.381
  targets: nodes-10
  when: {hit: 29, within: 2.1702, otherwise: inject}
- action: disk-full
  at: 3.381
  for: 1.1282
  targets: leader-1
  with: {left-mib: 0.0}
  when: {within: 2.8475, otherwise: inject}
- action: latency
  at: 3.6729
  for: 1.0997
  targets: storage-c1
  with: {both-ways: true, delay: 0.0049, jitter: 0.0044, loss: 0.0, duplicate: 0.0, reorder: 0.0}
  when: {hit: 6, within: 1.5614, otherwise: inject}
- action: power-off
  at: 3.6729
  for: 0.0629
  targets: nodes-12
  with: {unsynced: keep}
  when: {hit: 2, within: 1.5296, otherwise: inject}
- action: bit-rot
  at: 4.2729
  for: 0.2311
  targets: storage-c1
  with: {place: log, mode: bit-flip, count: 3, then: restart, seed: 216771561}
  when: {within: 1.3369, otherwise: inject}
- action: partition
  at: 4.303
  for: 0.3207
  targets: nodes-4
  with: {direction: inbound}
  when: {hit: 7, within: 3.5718, otherwise: inject}
