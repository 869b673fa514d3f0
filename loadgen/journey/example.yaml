# Every order that the shop confirms must be there afterwards, exactly once.
headers: {Authorization: "Bearer {token}"}
login:
  post: /api/session
  json: {user: tester, password: "${SHOP_PASSWORD}"}
  capture: {token: {json: access_token}}
write:
  post: /api/orders
  json: {product: 7, note: "{value}"}
  status: 201
  capture: {id: {json: id}}
read:
  get: /api/orders/{id}
list:
  get: /api/orders
  items: results
delete:
  delete: /api/orders/{id}
