services:
  db:
    image: ${POSTGRES_IMAGE}
    command: postgres -c synchronous_commit=${SYNCHRONOUS_COMMIT:-on} -c wal_writer_delay=${WAL_WRITER_DELAY:-200ms}
    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD: only-for-this-test, POSTGRES_DB: shop}
    volumes: ["data:/var/lib/postgresql/data"]
volumes: {data: {}}
