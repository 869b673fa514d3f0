openapi: 3.0.3
info: {title: Shop, version: "1"}
paths:
  /:
    get: {responses: {"200": {description: "The products, from the cache, and the number of orders"}}}
  /products:
    get: {responses: {"200": {description: "The products, from the cache"}}}
  /orders:
    get: {responses: {"200": {description: "The latest orders, from the database"}}}
