compose: ${COMPOSE_PROJECT_NAME}
consistency: at-least-once
nodes:
  mq1: {role: broker}
  mq2: {role: broker}
  mq3: {role: broker}
roles:
  broker: {data: /data, health: {tcp: 5672}}
load:
  client: rabbitmq
  settings: {queue: "${QUEUE}"}
