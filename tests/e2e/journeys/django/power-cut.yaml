title: The server loses power
load: {rate: 4, users: 2}
steady-state-hypothesis: {within: 30s, probes: [{name: available, query: availability, tolerance: ">= 0.9", mode: edge}]}
targets: {web: {select: role=web}}
method:
  - {action: power-off, targets: web, for: 1s}
report: {before: 5s, after: 3s}
