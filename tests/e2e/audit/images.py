"""Stand-ins for the usual images, made of this machine's programs.

Without a registry, ``python -m tests.e2e.audit.images`` makes them and prints the ``.env`` for the example shop.
"""

import sysconfig
from pathlib import Path

from tests.e2e.systems.images import files_in, image_from, image_of, postgresql_files

HERE = Path(__file__).parent
PACKAGES = (
    "pip",
    "pg8000",
    "redis",
    "pika",
    "scramp",
    "asn1crypto",
    "dateutil",
    "python_dateutil",
    "six",
    "async_timeout",
    "tzdata",
)
SERVERS = ("haproxy", "redis-server", "redis-cli", "etcd", "mariadbd")
PROGRAMS = (*SERVERS, "cat", "chown", "df", "locale", "ls", "mariadb", "mkdir", "rm", "sleep")
DOCKERFILES = {
    "python": "ENV PYTHONPATH=/packages PIP_NO_INDEX=1",
    "haproxy": """STOPSIGNAL SIGUSR1
        CMD ["haproxy", "-db", "-f", "/usr/local/etc/haproxy/haproxy.cfg"]""",
    "redis": """VOLUME /data
        WORKDIR /data
        ENTRYPOINT ["sh", "-c", "exec \\"$@\\" --protected-mode no", "-"]
        CMD ["redis-server"]""",
    "postgres": """ENV PGDATA=/var/lib/postgresql/data PGHOST=/tmp PATH=$PATH:{postgresql}/bin
        RUN echo postgres:x:999:999::/tmp: >> /etc/passwd && mkdir -p $PGDATA && chown 999 $PGDATA
        USER postgres
        VOLUME $PGDATA
        STOPSIGNAL SIGINT
        ENTRYPOINT ["sh", "/postgres.sh"]
        CMD ["postgres"]""",
    "mariadb": """VOLUME /var/lib/mysql
        ENTRYPOINT ["sh", "/mariadb.sh"]
        CMD ["mariadbd"]""",
}


def _files():
    python, site = Path("/usr/bin/python3"), Path(sysconfig.get_path("purelib"))
    files = files_in(python, f"/usr/lib/{python.resolve().name}", "/usr/share/mysql", "/usr/share/mariadb")
    files = {name: path for name, path in files.items() if "EXTERNALLY" not in name and "/config-" not in name}
    packages = files_in(*(path for name in PACKAGES for path in site.glob(f"{name}*"))).values()
    files |= {f"/packages/{path.relative_to(site)}": path for path in packages}
    return files | postgresql_files() | {f"/{path.name}": path for path in HERE.glob("*.sh")}


def stand_ins():
    """The names of the images, as variables."""
    base = image_of(PROGRAMS, _files())
    postgresql = max(Path("/usr/lib/postgresql").iterdir())
    return {
        f"{kind.upper()}_IMAGE": image_from(f"FROM {base}\n{text.format(postgresql=postgresql)}", kind)
        for kind, text in DOCKERFILES.items()
    }


def rabbitmq_stand_in():
    """The audit needs rabbitmqctl."""
    files = files_in("/bin/sh", "/usr/lib/erlang", "/usr/lib/rabbitmq/lib")
    base = image_of(["erl", "escript", "basename", "dirname", "readlink", "df", "getconf"], files)
    scripts = next(Path("/usr/lib/rabbitmq/lib").glob("*/sbin"))
    text = f"""FROM {base}
        ENV HOME=/data PATH=$PATH:{scripts} RABBITMQ_MNESIA_BASE=/data/mnesia RABBITMQ_LOGS=-
        ENV RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="+S 1 -rabbit loopback_users []"
        CMD ["rabbitmq-server"]"""
    return image_from(text, "rabbitmq")


def nginx_stand_in():
    return image_of(["nginx"], {})


def monitoring_stand_ins():
    """Debian's Prometheus and Alertmanager, which read their settings where the usual images do."""
    commands = {
        "prometheus": '["prometheus", "--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/data"]',
        "alertmanager": """["prometheus-alertmanager", "--config.file=/etc/alertmanager/alertmanager.yml", \\
            "--storage.path=/data", "--cluster.listen-address="]""",
    }
    base = image_of(["prometheus", "prometheus-alertmanager"], files_in("/usr/share/prometheus/alertmanager"))
    return {
        f"{kind.upper()}_IMAGE": image_from(f"FROM {base}\nVOLUME /data\nCMD {command}", kind)
        for kind, command in commands.items()
    }


if __name__ == "__main__":
    for variable, image in stand_ins().items():
        print(f"{variable}={image}")
