title: The database's disk fills up
description: A file that nobody needs takes all the room. A restart frees nothing.
load: {rate: 36, users: 40}
targets:
  db: {select: role=db}
method:
  - action: one-of
    at: ${EARLIEST:-20s}
    latest: ${LATEST:-90s}
    faults:
      - {name: a large file fills the disk, action: disk-full, targets: db, until: mitigated, for: "${LIMIT:-10m}"}
drill:
  well-for: ${WELL_FOR:-30s}
  briefing: You are on call for the shop.
  runbook: runbook.md
expect:
  response: {acknowledged: 3m, cause: 8m}
safety: {max-duration: 15m}
report: {before: 5s, after: 5s}
