x-python: &python
  image: ${IMAGE}
  environment: {PYTHONPATH: "/packages:/project", CAREFUL: "${CAREFUL}", JOB_S: "${JOB_S:-1}", C_FORCE_ROOT: "1"}
  volumes: ["./:/project:ro"]
  depends_on: [redis, rabbitmq]
services:
  rabbitmq: {image: "${RABBITMQ_IMAGE}", hostname: rabbitmq, volumes: [/data]}
  redis:
    image: ${IMAGE}
    command: redis-server --protected-mode no
    labels: {blackstart.cache: "false"}  # it holds the invoices, although it has no volume
  web:
    <<: *python
    command: python3 -m waitress --port 8000 invoices:web
    ports: ["127.0.0.1::8000"]
  worker:
    <<: *python
    command: python3 -m celery -A invoices worker --concurrency 6 --without-mingle --without-gossip -l INFO
