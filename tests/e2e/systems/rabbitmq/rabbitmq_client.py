"""RabbitMQ's queues, with publisher confirms and manual acknowledgements."""

from contextlib import suppress

import pika
from pika.exceptions import AMQPError

from blackstart import Client, DidNotHappen, Invocation, Node


class Quorum(Client):
    functions = ("enqueue", "dequeue")
    kind, durable = "quorum", True

    def open(self, node: Node) -> None:
        self.channel = pika.BlockingConnection(pika.ConnectionParameters(node.address, socket_timeout=1)).channel()
        self.channel.confirm_delivery()

    def invoke(self, operation: Invocation) -> str | None:
        self.channel.queue_declare(operation.key, durable=self.durable, arguments={"x-queue-type": self.kind})
        if operation.function == "enqueue":
            self.channel.basic_publish("", operation.key, operation.value, mandatory=True)
            return None
        try:
            delivery, _, body = self.channel.basic_get(operation.key)
        except AMQPError as error:  # a message that is not acknowledged returns to the queue
            raise DidNotHappen(repr(error)) from error
        if delivery is None:
            return None
        with suppress(AMQPError):  # it was delivered all the same
            self.channel.basic_ack(delivery.delivery_tag)
        return body.decode()


class Transient(Quorum):
    kind, durable = "classic", False
