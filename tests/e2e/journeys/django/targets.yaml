compose: ${COMPOSE_PROJECT_NAME}
nodes:
  web: {data: /data, health: {http: "http://{address}:8000/admin/login/"}}
load: {journey: admin.journey.yaml, host: "http://{address}:8000", settle: 2s}
