# The round of `cluster up --game-day-every`. It has no canaries and no seed: the monitor judges, and each round differs.
version: 1
title: Random nodes of the standing region lose power
load: {profile: mixed, rate: 40, users: 30, keys: 300, partitions: 2}
steady-state-hypothesis:
  within: 2m
  probes:
    - {name: available, query: availability, tolerance: ">= 0.95"}
    - {name: redundant, query: redundancy, tolerance: ">= 1"}
targets:
  machines: {select: ["az=a", "az=b", "az=c"]}
safety:
  budget: {az: 1, quorum-loss: none, total-loss: none}
  # A table may fail for the seconds of an election. All customers together must not.
  allowed-alarms: [cfa-zone-*, cfa-availability, cfa-source-*-*, nodes-down-*, redundancy-low, zone-shift]
method:
  - {name: power cut, action: random-power-off, targets: machines, for: 40s, with: {every: 10s, shortest: 12s, longest: 25s, at-once: 2}}
expect:
  data: {lost: 0}
report: {before: 5s, after: 5s}
