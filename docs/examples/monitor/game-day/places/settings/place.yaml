version: 1
interval: 500ms
window: 2s
endpoints:
  - {name: cart, http: "http://shop:8080/cart"}
