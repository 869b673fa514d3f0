# The source loses power between opening a snapshot and its first read. That read is sent again after 5 s, just after the
# restarted source has given the same number to a snapshot of the other partition.
explore: 2
seed: 1
plant: held-out-8ba964c
fails: replicas-agree
storage: 3
admins: 1
clients: 1
partitions: 2
rate: 5.0
keys: 16
ops: {get: 1.0}
preloaded: true
small_limits: true
stall: 0.0
safety_s: 14
targets:
  receiver:
    select: [node=storage-c1]
  source:
    select: [node=storage-a1]
method:
- {action: partition, targets: receiver, at: 0.1, for: 13, with: {from: node=storage-b1}}
- {action: latency, targets: receiver, at: 0.1, for: 13, with: {both-ways: true, delay: 0.2, jitter: 0.0}}
- {action: bit-rot, targets: receiver, at: 3, for: 0.1, with: {of: load, seed: 0, mode: bit-flip, then: scrub}}
- {action: power-off, targets: source, at: 3.5, for: 0.2}
- {action: bit-rot, targets: receiver, at: 8.3, for: 0.1, with: {of: load, seed: 1, mode: bit-flip, then: scrub}}
