# Short: a zone is down for long enough to raise alarms; windows are short so that it need not be long. It expects no
# alarm: a dedicated check must detect broken canaries or alarms.
version: 1
title: "Short: a zone is down while canaries run"
tags: [power, canaries, short]
topology: small
seed: 1
load: {profile: mixed, rate: 120, users: 60, floor: 30, keys: 400}
canaries: {interval: 500ms, window: 4s, timeout: 1s}
targets:
  zone_b: {select: az=b}
safety:
  max-duration: 4m
  budget: {az: 1, quorum-loss: none, total-loss: none}
method:
  - {name: zone b goes dark, action: power-off, targets: zone_b, at: 1s, for: 14s}
report: {before: 4s, after: 6s}
