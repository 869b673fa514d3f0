# Three members of etcd in the Compose project "etcd".
version: 1
compose: etcd
nodes:
  etcd1: {az: a, role: etcd}
  etcd2: {az: b, role: etcd}
  etcd3: {az: c, role: etcd}
roles:
  etcd:
    data: /data
    files: {log: "*/wal/*.wal", btree: "*/snap/db"}
    health: {http: "http://{address}:2379/health", body: "true", timeout: 1s}
    leader: {http: "http://{address}:2379/metrics", body: "^etcd_server_is_leader 1"}
load:
  client: etcd_client.py:Etcd
