"""The built-in load client for RabbitMQ, through pika, with publisher confirms and manual acknowledgements."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Any, ClassVar

from blackstart import DidNotHappen, Invocation, Node
from loadgen.clients.base import PING, Consumer, Container, Greeting, Login, StoreClient, Volatile

TRANSIENT_FEATURE = "transient_nonexcl_queues"
NO_TRANSIENT_QUEUES = (
    "the broker denies transient queues, as RabbitMQ 4.3 does by default: use 'queue: classic', "
    f"or set deprecated_features.permit.{TRANSIENT_FEATURE} = true"
)


class RabbitMQ(StoreClient):
    """The shipped client for RabbitMQ."""

    name = "rabbitmq"
    driver = "pika"
    extra = "rabbitmq"
    defaults: ClassVar = {"port": "5672", "user": "guest", "database": "/", "queue": "quorum"}
    functions = ("enqueue", "dequeue")
    workload = "queue"
    images = "rabbitmq"
    greeting = Greeting(PING, rb"AMQP")
    is_queue = True
    can_have_volatile_objects = True
    promises: ClassVar = {"consistency": "at-least-once"}
    # Run before the server has written its cookie, RabbitMQ's tools write one that it cannot read.
    recheck_s = 10.0

    @classmethod
    def logins(cls, container: Container) -> Iterator[Login]:
        prefixes = ("RABBITMQ_DEFAULT", "RABBITMQ")
        user = container.first(prefixes, "USER", "USERNAME")
        yield Login(user, container.first(prefixes, "PASS", "PASSWORD"), container.first(prefixes, "VHOST"))

    def open(self, node: Node) -> None:
        import pika

        login = pika.PlainCredentials(self.setting("user"), self.password or "guest")
        server = pika.ConnectionParameters(node.address, self.port, self.setting("database"), login, socket_timeout=1)
        self._node = node
        self.connection: Any = pika.BlockingConnection(server)
        self.channel: Any = self.connection.channel()
        self.channel.confirm_delivery()

    def close(self) -> None:
        if self.connection.is_open:
            self.connection.close()

    def is_refusal(self, error: Exception) -> bool:
        from pika.exceptions import UnroutableError

        # Not a negative acknowledgement: the message may be in the queue all the same.
        return isinstance(error, UnroutableError)

    def volatile_objects(self, execute: Callable[[Sequence[str]], str]) -> Iterator[Volatile]:
        names = []
        for host in _listing(execute, "list_vhosts", "name"):
            columns = ("name", "durable", "exclusive", "auto_delete")
            for queue in _listing(execute, "list_queues", "--vhost", host["name"], *columns):
                ends_with_its_consumer = queue["exclusive"] or queue["auto_delete"]
                if not queue["durable"] and not ends_with_its_consumer:
                    names.append(f"{host['name']}/{queue['name']}".lstrip("/"))
        if names:
            yield Volatile("transient queues", sorted(names), "declare them durable, and publish persistent messages")

    def consumers(self, execute: Callable[[Sequence[str]], str]) -> set[Consumer]:
        # AMQP has no command for this. A channel's name begins with its client's address and port.
        channels = execute(["rabbitmqctl", "--quiet", "list_channels", "name", "consumer_count"])
        by_connection: Counter[tuple[str, int]] = Counter()
        for address, port, count in re.findall(r"^([\d.]+):(\d+) .*\t([1-9]\d*)$", channels, re.MULTILINE):
            by_connection[address, int(port)] += int(count)
        return {Consumer(address, port, count) for (address, port), count in by_connection.items()}

    def invoke(self, operation: Invocation) -> str | None:
        import pika
        from pika.exceptions import AMQPError

        try:
            self._declare(operation.key)
        except AMQPError as error:
            is_denied = TRANSIENT_FEATURE in str(error)
            raise DidNotHappen(NO_TRANSIENT_QUEUES if is_denied else repr(error)) from error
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

    def _declare(self, queue: str) -> None:
        if not self.channel.is_open:  # the broker closes it with each refusal
            self.close()
            self.open(self._node)
        durable = self.setting("queue") != "transient"
        arguments = {"x-queue-type": self.setting("queue") if durable else "classic"}
        self.channel.queue_declare(queue, durable=durable, arguments=arguments)


def _listing(execute: Callable[[Sequence[str]], str], *words: str) -> list[dict[str, Any]]:
    """The rows that a command of rabbitmqctl lists."""
    output = execute(["rabbitmqctl", "--quiet", "--formatter=json", *words])
    # Warnings, as about the locale, come in the same stream.
    listing = re.search(r"^\[\s*(\{.*\})?\s*\]$", output, re.MULTILINE | re.DOTALL)
    if listing is None:
        raise ValueError(f"rabbitmqctl {words[0]} has printed no list")
    return list(json.loads(listing[0]))
