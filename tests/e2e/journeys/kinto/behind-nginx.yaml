compose: ${COMPOSE_PROJECT_NAME}
nodes:
  proxy: {health: {tcp: 80}}
  kinto: {health: {http: "http://{address}:8888/v1/__heartbeat__"}}
  second: {health: {http: "http://{address}:8888/v1/__heartbeat__"}}
load: {journey: records.yaml, host: "http://localhost:8080", ports: {8080: "proxy:80"}}
