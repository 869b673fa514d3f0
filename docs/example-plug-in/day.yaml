title: Zone b crashes in a cascade
load: {rate: 30, users: 12, keys: 20}
targets:
  b: {select: az=b}
method:
  - {action: acme.cascade, targets: b, for: 4s, with: {gap-ms: 100}}
canaries: {enabled: false}
verify: {checks: [acme.prompt]}
report: {before: 5s, after: 5s}
