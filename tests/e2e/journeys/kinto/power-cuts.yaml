title: The database loses power four times
description: PostgreSQL syncs its log five times a second anyway, so a single cut may lose nothing.
load: {rate: 20}
steady-state-hypothesis: {within: 30s, probes: [{name: available, query: availability, tolerance: ">= 0.9", mode: edge}]}
targets: {db: {select: role=db}}
method:
  - {name: first cut, action: power-off, targets: db, for: 1s}
  - {name: second cut, action: power-off, targets: db, at: 7s, for: 1s, patience: 30s}
  - {name: third cut, action: power-off, targets: db, at: 14s, for: 1s, patience: 30s}
  - {name: fourth cut, action: power-off, targets: db, at: 21s, for: 1s, patience: 30s}
report: {before: 3s, after: 3s}
