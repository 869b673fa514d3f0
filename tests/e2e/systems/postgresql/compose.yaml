x-server: &server
  image: ${IMAGE}
  dns: 127.0.0.1
  entrypoint: [/bin/sh, /start.sh]
services:
  primary: {<<: *server, command: primary, volumes: ["disk1:/data"]}
  standby: {<<: *server, command: standby, volumes: ["disk2:/data"]}
volumes:
  disk1: {driver_opts: {type: ext4, device: "${DISK1}"}}
  disk2: {driver_opts: {type: ext4, device: "${DISK2}"}}
