# blackstart audit compose.yaml monitoring.yaml --only alerts
services:
  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus}
    restart: unless-stopped
    ports: ["127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"]
    volumes: ["./monitoring:/etc/prometheus:ro"]
  alertmanager:
    image: ${ALERTMANAGER_IMAGE:-prom/alertmanager}
    restart: unless-stopped
    ports: ["127.0.0.1:${ALERTMANAGER_PORT:-9093}:9093"]
    volumes: ["./monitoring:/etc/alertmanager:ro"]
