compose: ${COMPOSE_PROJECT_NAME:-places}
nodes:
  monitor: {service: monitor, az: b, role: monitor}
  a: {service: a, az: a, role: place}
  b: {service: b, az: b, role: place}
  c: {service: c, az: c, role: place}
  shop: {service: shop, az: outside, role: shop}
  pager: {service: pager, az: outside, role: pager}
roles:
  monitor: {data: /state, health: {tcp: 9472}}
  place: {data: /state}
  shop: {data: none, health: {tcp: 8080}}
  pager: {data: none, health: {tcp: 8080}}
load:
  urls: ["http://localhost:8080/home"]
  ports: {8080: "shop:8080"}
