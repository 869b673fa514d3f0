basic-auth: "tester:${KINTO_PASSWORD}"
setup:
  - put: /v1/buckets/shop
  - put: /v1/buckets/shop/collections/orders
write:
  post: /v1/buckets/shop/collections/orders/records
  json: {data: {note: "{value}"}}
  capture: {id: {json: data.id}}
read:
  get: /v1/buckets/shop/collections/orders/records/{id}
list:
  get: /v1/buckets/shop/collections/orders/records
  items: data
delete:
  delete: /v1/buckets/shop/collections/orders/records/{id}
