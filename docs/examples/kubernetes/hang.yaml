title: A web pod hangs
load: {rate: 10, users: 20}
targets:
  one: {select: role=web, mode: one}
method:
  - {name: hang, action: pause, targets: one, for: 60s}
expect:
  healing: {out-of-service: 15s, replaced: 60s}
report: {before: 5s, after: 10s}
