title: All nodes of RabbitMQ lose power
load: {rate: 40, users: 12, keys: 1}
targets:
  everybody: {select: all}
safety:
  budget: {az: 3, total-loss: 1}
method:
  - {name: blackout, action: power-off, targets: everybody, for: 2s}
report: {before: 10s, after: 75s}  # on a busy machine the brokers take minutes to start
