x-broker: &broker
  image: ${IMAGE}
  dns: 127.0.0.1
  command: /bin/sh -c 'exec /usr/lib/rabbitmq/lib/*/sbin/rabbitmq-server'
  environment:
    HOME: /tmp
    RABBITMQ_MNESIA_BASE: /data/mnesia
    RABBITMQ_LOGS: "-"
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: +S 1 -setcookie test
services:
  mq1: {<<: *broker, hostname: mq1, volumes: ["disk1:/data"]}
  mq2: {<<: *broker, hostname: mq2, volumes: ["disk2:/data"]}
  mq3: {<<: *broker, hostname: mq3, volumes: ["disk3:/data"]}
volumes:
  disk1: {driver_opts: {type: ext4, device: "${DISK1}"}}
  disk2: {driver_opts: {type: ext4, device: "${DISK2}"}}
  disk3: {driver_opts: {type: ext4, device: "${DISK3}"}}
