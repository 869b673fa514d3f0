compose: ${COMPOSE_PROJECT_NAME}
consistency: ${PRIMARY:-linearizable}
nodes:
  primary: {}
  standby: {}
roles:
  primary: {data: /data, health: {tcp: 5432}}
  standby: {data: /data, health: {tcp: 5432}, read-only: true, consistency: "${STANDBY:-eventual}"}
load:
  client: postgresql_client.py:PostgreSQL
  workload: ${WORKLOAD:-register}
