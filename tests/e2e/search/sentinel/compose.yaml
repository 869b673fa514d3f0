# Redis that syncs every write, with two replicas, and Sentinel that fails over after 2 s.
x-node: &node
  image: ${REDIS_IMAGE}
  dns: 127.0.0.1 # the names of nodes that are off are not to be looked up beyond this machine
  entrypoint: [sh, /start.sh]
services:
  redis1: {<<: *node, command: [server], volumes: ["./start.sh:/start.sh:ro", "redis1:/data"]}
  redis2: {<<: *node, command: [replica], volumes: ["./start.sh:/start.sh:ro", "redis2:/data"], depends_on: [redis1]}
  redis3: {<<: *node, command: [replica], volumes: ["./start.sh:/start.sh:ro", "redis3:/data"], depends_on: [redis1]}
  sentinel1: {<<: *node, command: [sentinel], volumes: ["./start.sh:/start.sh:ro"], depends_on: [redis1]}
  sentinel2: {<<: *node, command: [sentinel], volumes: ["./start.sh:/start.sh:ro"], depends_on: [redis1]}
  sentinel3: {<<: *node, command: [sentinel], volumes: ["./start.sh:/start.sh:ro"], depends_on: [redis1]}
volumes: {redis1: {}, redis2: {}, redis3: {}}
