title: A service of the shop stops
description: A service hangs or has crashed. Restarting it is the repair; finding which one is the exercise.
load: {rate: 18, users: 40}
targets:
  web: {select: role=web}
  db: {select: role=db}
method:
  - action: one-of
    at: ${EARLIEST:-20s}
    latest: ${LATEST:-90s}
    faults:
      - {name: the database hangs, action: pause, targets: db, until: mitigated, for: "${LIMIT:-10m}"}
      - {name: the application has crashed, action: crash, targets: web, until: mitigated, for: "${LIMIT:-10m}"}
drill:
  well-for: ${WELL_FOR:-30s}
  briefing: You are on call for the shop.
  runbook: runbook.md
expect:
  response: {acknowledged: 3m, cause: 8m}
safety: {max-duration: 15m}
report: {before: 5s, after: 5s}
