x-kinto: &kinto
  image: ${IMAGE}
  environment: {PYTHONPATH: /packages, PYTHONUNBUFFERED: "1"}
  volumes: ["./:/project:ro"]
  expose: [8888]
  depends_on: [db]
services:
  db:
    image: ${IMAGE}
    command: sh /project/postgresql.sh -c synchronous_commit=${SYNCHRONOUS_COMMIT:-on}
    volumes: ["data:/data", "./:/project:ro"]
  kinto:
    <<: *kinto
    command: [sh, -c, "until python3 /packages/bin/kinto migrate --ini /project/kinto.ini; do sleep 1; done; exec python3 /packages/bin/kinto start --ini /project/kinto.ini"]
  second:
    <<: *kinto
    command: python3 /packages/bin/kinto start --ini /project/kinto.ini
  proxy:
    image: ${IMAGE}
    command: nginx -e stderr -c /project/nginx.conf
    volumes: ["./:/project:ro"]
    ports: ["127.0.0.1::80"]
    depends_on: [kinto, second]
volumes:
  data: {driver_opts: {type: ext4, device: "${DISK1}"}}
