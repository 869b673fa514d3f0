compose: ${COMPOSE_PROJECT_NAME}
nodes:
  db: {data: /data, health: {tcp: 5432}}
  kinto: {health: {http: "http://{address}:8888/v1/__heartbeat__"}}
load: {journey: records.yaml, host: "http://{address}:8888", select: role=kinto, settle: 2s}
