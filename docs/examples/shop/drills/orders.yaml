title: A change to the database stops all orders
description: The change is stored with the data, so no restart repairs it.
load: {rate: 18, users: 40}
targets:
  db: {select: role=db}
method:
  - action: one-of
    at: ${EARLIEST:-20s}
    latest: ${LATEST:-90s}
    faults:
      - name: the database was left read-only
        action: command
        targets: db
        until: mitigated
        for: ${LIMIT:-10m}
        with:
          run: [psql, -U, shop, -c, ALTER SYSTEM SET default_transaction_read_only = on, -c, SELECT pg_reload_conf()]
          confirm: [sh, -c, 'test "$(psql -U shop -Atc "SHOW default_transaction_read_only")" = on']
          undo: [psql, -U, shop, -c, ALTER SYSTEM RESET default_transaction_read_only, -c, SELECT pg_reload_conf()]
      - name: a migration has added a constraint that orders violate
        action: command
        targets: db
        until: mitigated
        for: ${LIMIT:-10m}
        with:
          run: [psql, -U, shop, -c, "ALTER TABLE orders ADD CONSTRAINT short_note CHECK (length(note) < 5) NOT VALID"]
          confirm: [psql, -U, shop, -c, "COMMENT ON CONSTRAINT short_note ON orders IS 'from the last migration'"]
          undo: [psql, -U, shop, -c, ALTER TABLE orders DROP CONSTRAINT IF EXISTS short_note]
drill:
  well-for: ${WELL_FOR:-30s}
  briefing: You are on call for the shop.
  runbook: runbook.md
expect:
  response: {acknowledged: 3m, cause: 8m}
safety: {max-duration: 15m}
report: {before: 5s, after: 5s}
