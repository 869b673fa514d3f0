title: A zone loses power
topology: tiny.yaml
seed: 1
load: {rate: 3, users: 6, keys: 10, partitions: 1}
canaries: {enabled: false}
targets:
  zone_b: {select: az=b}
safety: {max-duration: 60m, lease: 60s}
method:
  - {action: power-off, targets: zone_b, for: 15s}
report: {before: 10s, after: 15s}
