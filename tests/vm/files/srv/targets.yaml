nodes:
  a: {container: store-a, role: store}
  b: {container: store-b, role: store}
roles:
  store: {data: /run/data, health: {tcp: 7000, timeout: 10s}}
load: {client: store_client.py:Store, select: node=a}
