# A shop with five flaws: one here, and four in web/flawed.py. repaired.yaml removes them.
services:
  proxy:
    image: ${HAPROXY_IMAGE:-haproxy:lts-alpine}
    restart: unless-stopped
    ports: ["127.0.0.1:${PORT:-8080}:8080"]
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
    depends_on: [web]
  web:
    build:
      context: web
      args: {PYTHON_IMAGE: "${PYTHON_IMAGE:-python:3.13-slim}"}
    command: python3 flawed.py
    restart: unless-stopped
    environment: {DB_PASSWORD: &password only-an-example}
    depends_on:
      db: {condition: service_healthy}
      cache: {condition: service_started}
  db:
    image: ${POSTGRES_IMAGE:-postgres:17}
    command: postgres -c synchronous_commit=off  # Flaw: commits are acknowledged before they are on disk.
    restart: unless-stopped
    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD: *password}
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, shop], interval: 2s, retries: 60}
    volumes:
      - data:/var/lib/postgresql/data
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
  cache:
    image: ${REDIS_IMAGE:-redis:7}
    restart: unless-stopped
volumes:
  data: {}
