compose: ${BLACKSTART_PROJECT}
nodes:
  db: {data: /var/lib/postgresql/data, health: {tcp: 5432}}
load: {client: postgres, settings: {user: shop, database: shop}, timeout: 1s, settle: 1s}
explore:
  survives: [crash, restart, pause, power-off]
  log-lines: [redo starts]
