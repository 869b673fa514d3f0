title: Redis loses power
load: {profile: "${PROFILE:-mixed}", rate: 150, users: 10, keys: "${KEYS:-200}"}
targets:
  redis: {select: all}
safety: {lease: 4s}
method:
  - {name: power-cut, action: power-off, targets: redis, for: "${OFF:-2s}"}
report: {before: 3s, after: 3s}
