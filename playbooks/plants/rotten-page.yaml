# Short: bits flip in B-trees of three nodes, in different groups, and nothing scrubs in the background. A node that does
# not verify the checksums of what it reads finds nothing, and the ledger shows it.
version: 1
title: "Short: bits flip in three B-trees"
tags: [corruption, short]
topology: unscrubbed.yaml
seed: 1
load: {profile: mixed, rate: 150, users: 60, floor: 30, keys: 400}
canaries: {interval: 1s, window: 4s}
targets:
  three: {select: ["node=storage-a1", "node=storage-b2", "node=storage-c1"]}
safety:
  max-duration: 4m
method:
  - {name: bits flip, action: bit-rot, targets: three, at: 3s, with: {place: btree, mode: bit-flip, of: load}}
report: {before: 5s, after: 5s}
