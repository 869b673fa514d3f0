groups:
  - name: shop
    rules:
      # Sound for a database that is gone or hangs.
      - alert: ShopFailing
        expr: rate(shop_errors_total[8s]) > 0 or shop_requests_in_progress > 8
        for: 2s
        labels: {severity: page}
      # It sees a dead process, but not one that waits for its database.
      - alert: ShopDown
        expr: up{job="web"} == 0
        for: 5m
        labels: {severity: page}
      # The repaired shop does without its cache, so this wakes somebody for nothing.
      - alert: CacheErrors
        expr: rate(shop_cache_errors_total[8s]) > 0
        labels: {severity: page}
