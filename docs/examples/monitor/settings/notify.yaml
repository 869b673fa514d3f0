version: 1
receivers:
  - {name: pager, webhook: "${PAGER_URL}", heartbeat: 1m}
