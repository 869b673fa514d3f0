title: One replica's responses are lost
load: {rate: 5}
targets: {one: {select: role=second}}
method:
  - {action: response-lost, targets: one, for: 6s, with: {peers: role=proxy}}
report: {before: 2s, after: 4s}
