"""RabbitMQ, through pika, with publisher confirms and manual acknowledgements."""

from __future__ import annotations

from contextlib import suppress
from typing import Any, ClassVar

import pika
from pika.exceptions import AMQPError

from blackstart import DidNotHappen, Invocation, Node
from loadgen.clients.base import StoreClient


class RabbitMQ(StoreClient):
    defaults: ClassVar = {"port": "5672", "user": "guest", "database": "/", "queue": "quorum"}
    functions = ("enqueue", "dequeue")

    def open(self, node: Node) -> None:
        login = pika.PlainCredentials(self.setting("user"), self.password or "guest")
        server = pika.ConnectionParameters(node.address, self.port, self.setting("database"), login, socket_timeout=1)
        self.channel: Any = pika.BlockingConnection(server).channel()
        self.channel.confirm_delivery()

    def invoke(self, operation: Invocation) -> str | None:
        durable = self.setting("queue") != "transient"
        arguments = {"x-queue-type": self.setting("queue") if durable else "classic"}
        self.channel.queue_declare(operation.key, durable=durable, arguments=arguments)
        if operation.function == "enqueue":
            persistent = pika.BasicProperties(delivery_mode=pika.DeliveryMode.Persistent)
            self.channel.basic_publish("", operation.key, operation.value, persistent, mandatory=True)
            return None
        try:
            delivery, _, body = self.channel.basic_get(operation.key)
        except AMQPError as error:  # a message that is not acknowledged returns to the queue
            raise DidNotHappen(repr(error)) from error
        if delivery is None:
            return None
        with suppress(AMQPError):  # it was delivered all the same
            self.channel.basic_ack(delivery.delivery_tag)
        return str(body.decode())
