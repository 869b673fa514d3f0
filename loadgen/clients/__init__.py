"""The clients that target files can name without a plug-in. Each imports its driver, which is an extra."""

from __future__ import annotations

from typing import NamedTuple

PASSWORD_VARIABLE = "BLACKSTART_CLIENT_PASSWORD"
"""A password is no setting, because settings are stored with the run."""


class Shipped(NamedTuple):
    path: str
    extra: str


SHIPPED = {
    name: Shipped(path, names[0])
    for path, names in {
        "loadgen.clients.postgresql:PostgreSQL": ("postgresql", "postgres"),
        "loadgen.clients.mysql:MySQL": ("mysql", "mariadb"),
        "loadgen.clients.redis:Redis": ("redis", "valkey"),
        "loadgen.clients.etcd:Etcd": ("etcd",),
        "loadgen.clients.rabbitmq:RabbitMQ": ("rabbitmq",),
        "loadgen.clients.dynamodb:DynamoDB": ("dynamodb",),
    }.items()
    for name in names
}
