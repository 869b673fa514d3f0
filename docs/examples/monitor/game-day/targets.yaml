compose: ${COMPOSE_PROJECT_NAME:-game-day}
nodes:
  canaries: {service: canaries, az: a, role: monitor}
  shop: {service: shop, az: a, role: shop}
  pager: {service: pager, az: a, role: pager}
roles:
  monitor: {data: /state}
  shop: {data: none, health: {tcp: 8080}}
  pager: {data: none, health: {tcp: 8080}}
load:
  urls: ["http://localhost:8080/home"]
  ports: {8080: "shop:8080"}
