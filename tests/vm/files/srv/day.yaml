title: A container loses power
seed: 1
load: {rate: 4, users: 2, keys: 4}
targets:
  a: {select: node=a}
safety: {max-duration: 30m, lease: 30s}
method:
  - {name: cut, action: power-off, targets: a, for: "${OFF:-10s}"}
report: {before: 5s, after: 20s}
