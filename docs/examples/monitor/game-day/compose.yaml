# The monitor as the system under test. DISK is a block device with an ext4 file system.
services:
  canaries:
    extends: {file: ../compose.yaml, service: canaries}
    environment: {PAGER_URL: "http://pager:8080/"}
    command: canaries --watch /watch/watch.yaml --notify /etc/blackstart/notify.yaml
    volumes: ["watch:/watch:ro", ".:/game-day:ro"]
    depends_on: [shop, pager]
  shop: &witness
    image: ${BLACKSTART_IMAGE:-blackstart}
    entrypoint: [python, /game-day/witness.py, serve]
    healthcheck: {disable: true}
    volumes: ["watch:/watch", ".:/game-day:ro"]
  pager: *witness
volumes:
  state: {driver_opts: {type: ext4, device: "${DISK}"}}
  watch: {}
