# blackstart run playbooks/drills/database.yaml
# The players should not read this file.
title: A storage node is slow for its clients
description: >
  A gray failure: one storage node answers its peers at once, but the routers only after a delay. The database sees
  nothing wrong with it, so somebody has to find the node, and drain it.
tags: [drill, gray]
load: {profile: mixed, rate: 60, users: 90, keys: 200}
canaries: {interval: 1s, window: 5s}
targets:
  leader: {select: role=storage, mode: leader-of(load)}
method:
  - action: one-of
    at: 20s
    latest: 90s
    faults:
      - name: a leader answers the routers slowly
        action: latency
        targets: leader
        until: mitigated
        for: 10m
        with: {delay: 600ms, peers: [role=router]}
drill:
  well-for: 30s
  briefing: You are on call for the database.
  runbook: runbook.md
expect:
  response: {acknowledged: 3m, cause: 8m}
safety: {max-duration: 15m}
report: {before: 8s, after: 8s}
