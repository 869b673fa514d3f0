"""Stand-ins for the usual images, made of this machine's programs.

Without a registry, ``python -m tests.e2e.audit.images`` makes them and prints the ``.env`` for the example shop.
"""

import io
import sysconfig
from pathlib import Path

from chaos.machines.docker import engine
from tests.e2e.systems.images import files_in, image_of, postgresql_files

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
PROGRAMS = ("haproxy", "redis-server", "redis-cli", "etcd", "mariadbd", "cat", "chown", "mkdir", "locale", "sleep")
DOCKERFILES = {
    "python": "ENV PYTHONPATH=/packages PIP_NO_INDEX=1",
    "haproxy": """STOPSIGNAL SIGUSR1
        CMD ["haproxy", "-db", "-f", "/usr/local/etc/haproxy/haproxy.cfg"]""",
    "redis": """VOLUME /data
        WORKDIR /data
        ENTRYPOINT ["sh", "-c", "exec \\"$@\\" --protected-mode no", "-"]
        CMD ["redis-server"]""",
    "postgres": """ENV PGDATA=/var/lib/postgresql/data PATH=$PATH:{postgresql}/bin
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


def build(base):
    """Build the images on the base, and return their names as variables."""
    names = {}
    with engine.connect() as api:
        for kind, text in DOCKERFILES.items():
            name = names[f"{kind.upper()}_IMAGE"] = f"stand-in/{kind}:{base.partition(':')[2]}"
            text = f"FROM {base}\n{text.format(postgresql=max(Path('/usr/lib/postgresql').iterdir()))}"
            _build(api, name, text)
    return names


def rabbitmq_stand_in():
    """For a fixture. The audit needs rabbitmqctl."""
    files = files_in("/bin/sh", "/usr/lib/erlang", "/usr/lib/rabbitmq/lib")
    programs = ["erl", "escript", "basename", "dirname", "readlink", "df", "getconf"]
    scripts = next(Path("/usr/lib/rabbitmq/lib").glob("*/sbin"))
    for base in image_of(programs, files):
        name = f"stand-in/rabbitmq:{base.partition(':')[2]}"
        text = f"""FROM {base}
            ENV HOME=/data PATH=$PATH:{scripts} RABBITMQ_MNESIA_BASE=/data/mnesia RABBITMQ_LOGS=-
            ENV RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="+S 1 -rabbit loopback_users []"
            CMD ["rabbitmq-server"]"""
        with engine.connect() as api:
            _build(api, name, text)
            yield name
            api.remove_image(name)


def monitoring_stand_ins():
    """For a fixture: Debian's Prometheus and Alertmanager, which read their settings where the usual images do."""
    commands = {
        "prometheus": '["prometheus", "--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/data"]',
        "alertmanager": """["prometheus-alertmanager", "--config.file=/etc/alertmanager/alertmanager.yml", \\
            "--storage.path=/data", "--cluster.listen-address="]""",
    }
    for base in image_of(["prometheus", "prometheus-alertmanager"], files_in("/usr/share/prometheus/alertmanager")):
        names = {kind: f"stand-in/{kind}:{base.partition(':')[2]}" for kind in commands}
        with engine.connect() as api:
            for kind, name in names.items():
                _build(api, name, f"FROM {base}\nVOLUME /data\nCMD {commands[kind]}")
            yield {f"{kind.upper()}_IMAGE": name for kind, name in names.items()}
            for name in names.values():
                api.remove_image(name)


def _build(api, name, text):
    lines = list(api.build(fileobj=io.BytesIO(text.encode()), tag=name, rm=True, decode=True))
    assert not any("error" in line for line in lines), lines


def stand_ins():
    """For a fixture."""
    for base in image_of(PROGRAMS, _files()):
        names = build(base)
        yield names
        with engine.connect() as api:
            for name in names.values():
                api.remove_image(name)


if __name__ == "__main__":
    for variable, image in next(stand_ins()).items():
        print(f"{variable}={image}")
