"""The built-in clients of databases, caches and queues, which target files can name without a plug-in.

Each is a file with a ``StoreClient``, and a line here.

Drivers are extras, so a client imports its own only when it connects.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from blackstart._shared.by_name import ByName

if TYPE_CHECKING:
    from loadgen.clients.base import StoreClient


SHIPPED: Mapping[str, type[StoreClient]] = ByName(
    {
        "postgresql": "loadgen.clients.postgresql:PostgreSQL",
        "postgres": "loadgen.clients.postgresql:PostgreSQL",
        "mysql": "loadgen.clients.mysql:MySQL",
        "mariadb": "loadgen.clients.mysql:MySQL",
        "redis": "loadgen.clients.redis:Redis",
        "valkey": "loadgen.clients.redis:Redis",
        "memcached": "loadgen.clients.memcached:Memcached",
        "etcd": "loadgen.clients.etcd:Etcd",
        "rabbitmq": "loadgen.clients.rabbitmq:RabbitMQ",
        "dynamodb": "loadgen.clients.dynamodb:DynamoDB",
    }
)
