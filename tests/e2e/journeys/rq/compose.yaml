x-python: &python
  image: ${IMAGE}
  init: true
  restart: unless-stopped
  environment: {PYTHONPATH: "/packages:/project", CAREFUL: "${CAREFUL}"}
  volumes: ["./:/project:ro"]
  depends_on:
    db: {condition: service_healthy}
    redis: {condition: service_started}
services:
  db:
    image: ${POSTGRES_IMAGE}
    restart: unless-stopped
    environment: {POSTGRES_USER: reports, POSTGRES_PASSWORD: only-an-example}
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, reports], interval: 2s, retries: 60}
    volumes: ["data:/var/lib/postgresql/data", "./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro"]
  redis:
    image: ${REDIS_IMAGE}
    restart: unless-stopped
    command: redis-server --appendonly yes --appendfsync always
    volumes: ["jobs:/data"]
  web:
    <<: *python
    command: python3 -m waitress --port 8000 report_service:web
    ports: ["127.0.0.1::8000"]
  worker:
    <<: *python
    command: python3 -m report_service
volumes: {data: {}, jobs: {}}
