title: The asynchronous standby of PostgreSQL is cut off
load: {rate: 80, users: 8, keys: 4}
targets:
  standby: {select: node=standby}
method:
  - {name: cut, action: partition, targets: standby, for: 4s}
verify: {logical: "${FINAL_READS:-all}"}
report: {before: 3s, after: 3s}
