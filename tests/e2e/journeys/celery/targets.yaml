compose: ${COMPOSE_PROJECT_NAME}
nodes:
  web: {health: {tcp: 8000}}
  worker: {}
load: {journey: invoices.yaml, host: "http://{address}:8000", select: role=web}
