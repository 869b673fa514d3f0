explore: 2
seed: 1000114
plant: ignore-lower-incarnation
fails: quiet
storage: 3
admins: 1
clients: 1
partitions: 1
rate: 2.0
keys: 1
ops: {put: 1.0}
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
core_wait_s: 0.002
safety_s: 6.62
retries: 50
overtime_s: 10.0
targets:
  storage-b1:
    select: [node=storage-b1]
method:
- action: clock-skew
  at: 6.1
  targets: storage-b1
  with: {stays: true, direction: back, by: 174.945}
  when: {hit: 3, within: 1.1284, otherwise: inject}
- action: power-off
  at: 6.2
  for: 0.1
  targets: storage-b1
  with: {wipe: true}
  when: {hit: 17, within: 3.243, otherwise: inject}
