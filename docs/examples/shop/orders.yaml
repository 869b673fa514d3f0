# A journey: how to place an order, and where it must then show.
write:
  post: /orders
  json: {product: candle, note: "{value}"}
  status: 201
  capture: {id: {json: id}}
read: {get: "/orders/{id}"}
list: {get: /orders, query: {note: "{value}"}, items: "@"}
