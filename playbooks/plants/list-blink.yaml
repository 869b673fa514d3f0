# Short: transactions append to lists, some on condition of others, while a leader is cut off for a moment. For planted
# bugs that let a transaction happen although what it read has changed, and for those that need a steady stream of
# writes to the leader that is cut off.
version: 1
title: "Short: appends to lists while a leader is cut off"
tags: [transactions, partition, short]
topology: small
seed: 1
load: {profile: list-append, rate: 80, users: 80, floor: 20, keys: 200}
targets:
  leader: {select: role=storage, mode: leader-of(load)}
safety:
  max-duration: 4m
method:
  - {name: the leader is cut off, action: partition, targets: leader, at: 2s, for: 4s, with: {from: role=storage}}
report: {before: 5s, after: 7s}
