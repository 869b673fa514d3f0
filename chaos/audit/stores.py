"""The data stores that an audit knows: their images, and where these keep their credentials. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

IMAGES = {
    "postgres": "postgres|postgresql|postgis|pgvector|pgvecto-rs|timescaledb(-ha)?|pgautoupgrade",
    "mysql": "mysql|mysql-server|mariadb|percona|percona-server",
    "redis": "redis|valkey|redis-stack(-server)?|keydb",
    "etcd": "etcd",
    "rabbitmq": "rabbitmq",
    "dynamodb": "dynamodb-local",
    "memcached": "memcached",
    "other": "mongo(db)?|cassandra|(elastic|open)search|(cp-)?kafka|minio|clickhouse(-server)?|couchdb|influxdb|neo4j",
}
"""By the name of the shipped client. The last two have none."""
SAFE = {
    "postgres": ("-c", "synchronous_commit=on", "-c", "fsync=on"),
    "mysql": ("--innodb-flush-log-at-trx-commit=1",),
    "redis": ("--appendonly", "yes", "--appendfsync", "always"),
}
SERVER = re.compile(r"-.*|(.*/)?(postgres|mysqld|mariadbd|(redis|valkey|keydb)-server)")
SAFE_VALUES = {"appendonly": "yes", "appendfsync": "always", "innodb_flush_log_at_trx_commit": "1"}


class Login(NamedTuple):
    """Empty fields stand for the client's defaults."""

    user: str = ""
    password: str = ""
    database: str = ""


def kind_by_image(image: str) -> str:
    name = image.partition("@")[0].rpartition("/")[2].partition(":")[0]
    return next((kind for kind, pattern in IMAGES.items() if re.fullmatch(pattern, name)), "")


def safe_command(kind: str, command: Sequence[str]) -> list[str] | None:
    """The server's command with settings that sync every write; None if it is a script, which may ignore them."""
    return [*command, *SAFE[kind]] if command and SERVER.fullmatch(command[0]) else None


def made_safe(setting: str) -> str:
    name = setting.partition("=")[0]
    return f"{name}={SAFE_VALUES.get(name, 'on')}"


def logins(kind: str, variable: Callable[[str], str], command: Sequence[str]) -> Iterator[Login]:
    """The logins to try, the most privileged first. ``variable`` reads the container's environment."""

    def first(prefixes: str, *names: str) -> str:
        return next(filter(None, (variable(f"{prefix}_{name}") for prefix in prefixes.split() for name in names)), "")

    if kind == "postgres":
        own = "POSTGRES POSTGRESQL"
        user = first(own, "USER", "USERNAME")
        yield Login(user, first(own, "PASSWORD"), first(own, "DB", "DATABASE") or user)
    elif kind == "mysql":
        own = "MARIADB MYSQL"
        yield Login("", first(own, "ROOT_PASSWORD"))
        yield Login(first(own, "USER"), first(own, "PASSWORD"), first(own, "DATABASE"))
    elif kind == "redis":
        yield Login("", _requirepass([*command, first("REDIS VALKEY", "ARGS", "EXTRA_FLAGS")], variable))
        yield Login("", first("REDIS VALKEY", "PASSWORD"))
    elif kind == "rabbitmq":
        own = "RABBITMQ_DEFAULT RABBITMQ"
        yield Login(first(own, "USER", "USERNAME"), first(own, "PASS", "PASSWORD"), first(own, "VHOST"))
    elif kind == "etcd":
        yield Login("", variable("ETCD_ROOT_PASSWORD"))
    elif kind == "dynamodb":
        yield Login(variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"))
    yield Login()


def _requirepass(command: list[str], variable: Callable[[str], str]) -> str:
    if "--requirepass" in command[:-1]:
        return command[command.index("--requirepass") + 1]
    in_script = re.search(r"""--requirepass +(?:"([^"]*)"|'([^']*)'|(\S+))""", " ".join(command))
    text = "".join(in_script.groups("")) if in_script else ""
    return re.sub(r"\$\{?(\w+)(?:[:?][^}]*)?\}?", lambda use: variable(use[1]), text)
