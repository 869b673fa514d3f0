explore: 2
seed: 2000084
plant: unreadable-means-damaged
fails: node-bug
storage: 3
admins: 1
clients: 1
partitions: 1
rate: 2.0
keys: 1
ops: {put: 1.0}
archive: true
backups: true
earlier_disasters: 0
lease_s: 1.5
renewal_s: 0.3
delay_s: 0.0003
jitter_s: 0.0005
loss: 0.0
duplicate: 0.0
reorder: 0.0
sync_s: [0.0005, 0.002]
stall: 0.0
safety_s: 3.24
retries: 50
overtime_s: 10.0
targets:
  storage-a1:
    select: [node=storage-a1]
method:
- action: disk-error
  at: 3.035
  for: 0.11
  targets: storage-a1
  with: {fails: reads}
- action: restore
  at: 3.1
  with: {how: time, back: 0.346}
