title: All nodes of RabbitMQ lose power
# Slow enough that the first queue lasts until the blackout; after 200 messages the load declares another. RabbitMQ 3.10
# can forget a quorum queue that was declared just before all nodes lose power, and its confirmed messages with it.
load: {rate: 22, users: 12, keys: 1}
targets:
  everybody: {select: all}
safety:
  budget: {az: 3, total-loss: 1}
method:
  - {name: blackout, action: power-off, targets: everybody, for: 2s}
report: {before: 10s, after: 75s}  # on a busy machine the brokers take minutes to start
