kubernetes:
  context: ${CONTEXT}
  namespace: ${NAMESPACE}
  image: ${IMAGE}
nodes:
  etcd: {workload: statefulset/etcd}
roles:
  etcd:
    leader: {http: "http://{address}:2379/metrics", body: "^etcd_server_is_leader 1"}
load: {client: etcd, timeout: 2s}
