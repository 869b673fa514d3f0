"""What the shipped clients see on real servers of an application's tables, queues and channels."""

from contextlib import suppress

import pytest
import yaml

from blackstart import Node
from chaos.audit.data.store_discovery import write_mark
from chaos.audit.model.purposes import purpose_of
from loadgen.plugin import load_client
from tests.helpers.blackstart import wait_until
from tests.helpers.programs import needs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.timeout(600),
    needs("docker-compose"),
    needs("haproxy"),
]
PASSWORD = "guest"


@pytest.fixture
def client_of(project):
    """Starts a server, and returns a client that has written to it as an audit's does."""

    def start(kind, image):
        environment = {"POSTGRES_PASSWORD": PASSWORD, "MARIADB_ROOT_PASSWORD": PASSWORD}
        services = {"db": {"image": image, "environment": environment}}
        (project.folder / "compose.yaml").write_text(yaml.safe_dump({"services": services}))
        project.compose("up", "-d")
        client = load_client(kind, (), {})()
        client.password = "" if kind == "redis" else PASSWORD
        address = project.address("db")
        assert address

        def opens():
            with suppress(Exception):
                client.open(Node("db", address, "", ""))
                return True
            return False

        wait_until(opens, 180)
        write_mark(client, "trial")
        return client

    yield start
    project.compose("down", "--volumes", "--timeout", "0")


def volatile(client, execute=None):
    return {kind: names for kind, names, _ in client.volatile_objects(execute)}


def test_postgresql_names_unlogged_tables_of_all_databases_and_asynchronous_logins(client_of):
    client = client_of("postgres", "${POSTGRES_IMAGE}")
    client.execute("CREATE DATABASE shop")
    client.execute("CREATE ROLE app; ALTER ROLE app SET synchronous_commit = local; CREATE TEMP TABLE scratch ()")
    assert volatile(client) == {}
    client.execute("ALTER ROLE app SET synchronous_commit = off; ALTER DATABASE shop SET synchronous_commit = false")
    with client._connect_to("shop") as connection:
        connection.execute("CREATE UNLOGGED TABLE orders (id serial PRIMARY KEY)")
    assert volatile(client) == {
        "logins with synchronous_commit=off": ["all roles in database shop", "role app"],
        "unlogged tables": ["shop.orders"],
    }


def test_mariadb_names_tables_without_a_journal(client_of):
    client = client_of("mysql", "${MARIADB_IMAGE}")
    client.execute("CREATE DATABASE shop")
    for table, engine in {"carts": "MEMORY", "orders": "MyISAM", "users": "InnoDB"}.items():
        client.execute(f"CREATE TABLE shop.{table} (id int) ENGINE = {engine}")
    assert volatile(client) == {"MEMORY tables": ["shop.carts"], "MyISAM tables": ["shop.orders"]}


@needs("rabbitmq-server")
def test_rabbitmq_names_transient_queues_and_counts_consumers(project, client_of, rabbitmq_image):
    def execute(argv):
        return project.compose("exec", "-T", "db", *argv)

    client = client_of("rabbitmq", rabbitmq_image)
    execute(["rabbitmqctl", "add_vhost", "empty"])
    client.channel.queue_declare("jobs")
    for option in ("durable", "exclusive", "auto_delete"):
        client.channel.queue_declare(option, **{option: True})
        client.connection.channel().basic_consume("jobs", print)
    assert [consumer.waiting for consumer in client.consumers(execute)] == [3]
    assert volatile(client, execute) == {"transient queues": ["jobs"]}


def test_redis_is_a_message_bus_only_while_nobody_uses_keys(client_of):
    def is_bus(label=""):
        return purpose_of("redis", label, type(client), client.persistence(), client.usage()).is_message_bus

    client = client_of("redis", "${REDIS_IMAGE}")
    assert not is_bus()
    client.connection.publish("room", "hello")
    assert (is_bus(), is_bus(label="false")) == (True, False)
    client.connection.set("order:1", "x")
    assert not is_bus()
    client.connection.delete("order:1")
    client.connection.get("session:1")
    assert not is_bus()
