compose: ${BLACKSTART_PROJECT}
nodes:
  redis1: {role: redis}
  redis2: {role: redis}
  redis3: {role: redis}
  sentinel1: {role: sentinel}
  sentinel2: {role: sentinel}
  sentinel3: {role: sentinel}
roles:
  redis:
    data: /data
    health: {command: [redis-cli, role], body: "^master|connected"}
    leader: {command: [redis-cli, role], body: "^master"}
  sentinel:
    data: none
    health: {tcp: 26379}
load: {client: redis, select: role=redis, follow-leader: all, timeout: 1s, settle: 2s}
explore:
  survives: [crash, pause, partition]
