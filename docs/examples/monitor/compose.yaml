# Canaries and their dashboard. Build the image in a checkout: docker build -t blackstart .
services:
  canaries:
    image: ${BLACKSTART_IMAGE:-blackstart}
    command: canaries --watch /etc/blackstart/watch.yaml --notify /etc/blackstart/notify.yaml
    restart: unless-stopped
    stop_grace_period: 30s
    working_dir: /state
    environment: [SHOP_URL, PAGER_URL]
    healthcheck: {disable: true}  # the image's is for the database
    volumes:
      - state:/state
      - ./settings:/etc/blackstart:ro  # the directory, since editors replace a file
  dashboard:
    image: ${BLACKSTART_IMAGE:-blackstart}
    # Its URL has a token, which must not reach the log: docker compose exec dashboard cat /tmp/url
    entrypoint: [sh, -c, "exec blackstart dashboard --port ${DASHBOARD_PORT:-8765} >/tmp/url 2>&1"]
    restart: unless-stopped
    network_mode: host  # it listens on loopback only
    working_dir: /state
    environment: {HOME: /state}
    healthcheck: {disable: true}
    volumes: ["state:/state"]
volumes:
  state: {}
