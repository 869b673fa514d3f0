title: etcd's leader is cut off, and the next one loses power
load: {rate: 30, users: 27, keys: 10}
canaries: {interval: 1s, window: 3s}
steady-state-hypothesis:
  within: 60s
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95"}
targets:
  leader: {select: role=etcd, mode: leader-of(etcd)}
method:
  - {name: cut, action: partition, targets: leader, for: 10s}
  - {name: power, action: power-off, targets: leader, at: 20s, for: 5s, patience: 60s}
report: {before: 5s, after: 20s}
