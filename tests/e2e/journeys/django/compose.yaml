services:
  web:
    image: ${IMAGE}
    command: [sh, -c, "python3 -m django migrate && exec python3 -m django runserver --noreload 0.0.0.0:8000"]
    environment: {PYTHONPATH: "/packages:/project", DJANGO_SETTINGS_MODULE: project, PRAGMAS: "${PRAGMAS}"}
    volumes: ["data:/data", "./:/project:ro"]
volumes:
  data: {driver_opts: {type: ext4, device: "${DISK1}"}}
