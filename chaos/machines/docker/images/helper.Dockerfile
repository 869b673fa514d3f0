# The privileged agent, for users who are not root. It needs the standard library only.
ARG BASE
FROM ${BASE} AS helper
ENV PYTHONPATH=/opt/blackstart PYTHONUNBUFFERED=1 PYTHONDONTWRITEBYTECODE=1 LANG=C.UTF-8
RUN apt-get update && \
    apt-get install -y --no-install-recommends nftables iproute2 iptables e2fsprogs util-linux && \
    rm -rf /var/lib/apt/lists/*
# Python's official images come without bytecode. Files that cannot be compiled are no failure.
RUN ["python", "-c", "import compileall, sysconfig; compileall.compile_dir(sysconfig.get_path('stdlib'), quiet=2)"]
COPY code /opt/blackstart/
RUN ["python", "-m", "compileall", "-q", "/opt/blackstart"]
