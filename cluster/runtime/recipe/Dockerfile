# Two images from one file: `node` (the database and its archive, lean) and `load` (load drivers and canaries).
# cluster/runtime/image.py says what goes into them.
# By hand: docker build -f cluster/runtime/recipe/Dockerfile --target node -t blackstart-node .
# Pip's settings come as ftp_proxy, which no image remembers (chaos/machines/docker/images/build_settings.py),
# and live in /dev/shm, which is no part of one.
ARG BASE=python:3.11-slim-bookworm

FROM ${BASE} AS deps-node
ENV PATH=/opt/venv/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    PYTHONPATH=/opt/blackstart PYTHONUNBUFFERED=1 PYTHONDONTWRITEBYTECODE=1 LANG=C.UTF-8
ARG PIP_INDEX_URL
# The second name is a pattern so that it may be absent: the host's certificate authorities, for pip behind a proxy.
COPY pyproject.toml ca-bundle.cr[t] /opt/build/
RUN set -e; python3 -m venv /opt/venv; \
    if [ -e /opt/build/ca-bundle.crt ]; then export PIP_CERT=/opt/build/ca-bundle.crt; fi; \
    printf %s "$ftp_proxy" | base64 -d > /dev/shm/pip.conf 2>/dev/null || : > /dev/shm/pip.conf; \
    export PIP_CONFIG_FILE=/dev/shm/pip.conf; \
    /opt/venv/bin/python -c "import tomllib; p = tomllib.load(open('/opt/build/pyproject.toml', 'rb'))['project']; \
print('\n'.join(p['dependencies']), file=open('/opt/build/node.txt', 'w')); \
[print('\n'.join(p['optional-dependencies'][e]), file=open(f'/opt/build/{e}.txt', 'w')) for e in ('load',)]"; \
    /opt/venv/bin/python -m pip install --no-cache-dir --disable-pip-version-check -r /opt/build/node.txt
# Python's official images come without bytecode: every node would compile it at each start. Files that cannot be
# compiled are no failure.
RUN ["python", "-c", "import compileall, sysconfig; \
[compileall.compile_dir(sysconfig.get_path(it), quiet=2) for it in ('stdlib', 'purelib')]"]

FROM deps-node AS node
ARG NODE_CODE=.
COPY ${NODE_CODE} /opt/blackstart/
RUN ["python", "-m", "compileall", "-q", "/opt/blackstart"]

FROM deps-node AS deps-load
ARG PIP_INDEX_URL
RUN set -e; \
    if [ -e /opt/build/ca-bundle.crt ]; then export PIP_CERT=/opt/build/ca-bundle.crt; fi; \
    printf %s "$ftp_proxy" | base64 -d > /dev/shm/pip.conf 2>/dev/null || : > /dev/shm/pip.conf; \
    export PIP_CONFIG_FILE=/dev/shm/pip.conf; \
    /opt/venv/bin/python -m pip install --no-cache-dir --disable-pip-version-check -r /opt/build/load.txt

FROM deps-load AS load
ARG LOAD_CODE=.
COPY ${LOAD_CODE} /opt/blackstart/
RUN ["python", "-m", "compileall", "-q", "/opt/blackstart"]
