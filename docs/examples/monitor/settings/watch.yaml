version: 1
interval: 10s
window: 1m
endpoints:
  - {name: shop, http: "${SHOP_URL}", title: Online shop}
