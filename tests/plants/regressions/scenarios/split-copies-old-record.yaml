explore: 2
seed: 3
plant: split-copies-old-record
fails: quiet
storage: 3
admins: 1
clients: 1
partitions: 1
rate: 10.0
keys: 8
ops: {twrite: 1.0}
transactions: bank
tokens: true
upgrade: true
format: 3
older: []
splits: true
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
safety_s: 6.0
retries: 10
targets:
  router-a:
    select: [node=router-a]
method:
- action: power-off
  at: 0.3
  for: 0.5
  targets: router-a
  with: {after-messages: 5}
- {action: activate, at: 2.0}
- action: split
  at: 2.2
  for: 0.1
  with: {of: 0, again: false, after_s: 0, 'off': ''}
