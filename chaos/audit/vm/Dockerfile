# The controller of private copies, for an engine in a virtual machine. image.py says what goes into it.
# Pip's settings come as ftp_proxy, which no image remembers (chaos/machines/docker/images/build_settings.py).
ARG BASE
FROM ${BASE} AS controller
ENV PATH=/opt/venv/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    PYTHONPATH=/opt/blackstart PYTHONUNBUFFERED=1 PYTHONDONTWRITEBYTECODE=1 LANG=C.UTF-8
RUN apt-get update && \
    apt-get install -y --no-install-recommends nftables iproute2 iptables e2fsprogs util-linux && \
    rm -rf /var/lib/apt/lists/*
# The second name is a pattern so that it may be absent: the host's certificate authorities, for pip behind a proxy.
COPY requirements.txt ca-bundle.cr[t] /opt/build/
RUN set -e; python3 -m venv /opt/venv; \
    if [ -e /opt/build/ca-bundle.crt ]; then export PIP_CERT=/opt/build/ca-bundle.crt; fi; \
    printf %s "$ftp_proxy" | base64 -d > /dev/shm/pip.conf 2>/dev/null || : > /dev/shm/pip.conf; \
    PIP_CONFIG_FILE=/dev/shm/pip.conf /opt/venv/bin/python -m pip install --no-cache-dir --disable-pip-version-check \
        -r /opt/build/requirements.txt
# Python's official images come without bytecode. Files that cannot be compiled are no failure.
RUN ["python", "-c", "import compileall, sysconfig; compileall.compile_dir(sysconfig.get_path('stdlib'), quiet=2)"]
COPY code /opt/blackstart/
RUN ["python", "-m", "compileall", "-q", "/opt/blackstart"]
