title: All nodes of RabbitMQ lose power
# Slow enough that the first queue lasts until the blackout; after 200 messages the load declares another.
load: {rate: 22, users: 12, keys: 1}
# RabbitMQ 3.10 can forget a new quorum queue when all nodes lose power, and its confirmed messages with it. So the
# declaration is written to disk here. The messages of the last four seconds are left to the brokers.
steady-state-hypothesis:
  probes:
    - {name: mq1-synced, node: mq1, command: sync --file-system /data, timeout: 30s}
    - {name: mq2-synced, node: mq2, command: sync --file-system /data, timeout: 30s}
    - {name: mq3-synced, node: mq3, command: sync --file-system /data, timeout: 30s}
targets:
  everybody: {select: all}
safety:
  budget: {az: 3, total-loss: 1}
method:
  - {name: blackout, action: power-off, targets: everybody, at: 4s, for: 2s}
report: {before: 5s, after: 75s}  # on a busy machine the brokers take minutes to start
