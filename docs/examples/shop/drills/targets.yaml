# The shop, for drills on a private copy. In the directory above:
#   blackstart run drills/outage.yaml --targets drills/targets.yaml \
#     --compose compose.yaml --compose repaired.yaml --compose monitoring.yaml
compose: ${BLACKSTART_PROJECT}
nodes:
  proxy: {data: none}
  web: {data: none}
  cache: {data: none}
  db: {data: /var/lib/postgresql/data, recheck: 1s}
  prometheus: {data: none}
load:
  urls: ["http://localhost:8080/", "http://localhost:8080/products"]
  journey: [../orders.yaml]
  host: http://localhost:8080
  ports: {8080: "proxy:8080"}
  settle: 2s
prometheus: {url: "http://{address}:9090", node: prometheus}
pages: '{severity="page"}'
