explore: 2
seed: 11102267
title: An index is deleted just as its backfill ends
storage: 3
admins: 1
clients: 1
partitions: 1
rate: 2.0
keys: 1
ops: {put: 1.0}
indexed: true
earlier_disasters: 0
lease_s: 1.5
renewal_s: 0.3
delay_s: 0.0003
jitter_s: 0.0005
loss: 0.0
duplicate: 0.0
reorder: 0.0
sync_s: [0.0005, 0.0127]
stall: 0.0
safety_s: 5.2
retries: 50
overtime_s: 10.0
targets: {}
method:
- {action: add-index, at: 0.9}
- action: drop-index
  at: 1.4
  with: {index: later}
  when: {probe: 'call:backfilled'}
