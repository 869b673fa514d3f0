"""The clients that target files can name without a plug-in. Each imports its driver, which is an extra."""

from __future__ import annotations

from typing import NamedTuple

PASSWORD_VARIABLE = "BLACKSTART_CLIENT_PASSWORD"
"""A password is no setting, because settings are stored with the run."""


class Shipped(NamedTuple):
    path: str
    extra: str


SHIPPED = {
    name: Shipped(f"{__name__}.{path}", names[0])
    for path, names in {
        "postgresql:PostgreSQL": ("postgresql", "postgres"),
        "mysql:MySQL": ("mysql", "mariadb"),
        "redis:Redis": ("redis", "valkey"),
        "etcd:Etcd": ("etcd",),
        "rabbitmq:RabbitMQ": ("rabbitmq",),
        "dynamodb:DynamoDB": ("dynamodb",),
    }.items()
    for name in names
}
