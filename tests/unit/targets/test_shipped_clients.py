"""The shipped clients that need no container; tests/e2e has the others."""

import subprocess
import sys
from contextlib import ExitStack
from types import SimpleNamespace
from urllib.parse import urlsplit

import pika
import psycopg
import pymemcache
import pymysql
import pytest
import redis
from botocore.exceptions import ClientError
from etcd3gw.exceptions import Etcd3Exception

from blackstart.client import BadClient, DidNotHappen, Invocation
from chaos.audit.docker.sockets import protocol_at
from loadgen.clients.base import PASSWORD_VARIABLE
from loadgen.plugin import load_client
from tests.helpers.blackstart import wait_until
from tests.helpers.embedded import serving
from tests.helpers.platform.clients import keeps_the_contract
from tests.helpers.programs import needs
from tests.helpers.servers.ports import reserved_port


@pytest.mark.long
def test_dynamodb_is_recognised_and_its_client_keeps_the_contract(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    with ExitStack() as stack:
        cluster = stack.enter_context(serving(tmp_path))
        port = urlsplit(cluster.endpoints["a"]).port
        assert protocol_at("127.0.0.1", port) == "dynamodb"
        monkeypatch.setenv(PASSWORD_VARIABLE, cluster.secret_key)
        settings = {"port": str(port), "user": cluster.access_key, "region": cluster.region}
        keeps_the_contract("dynamodb", "127.0.0.1", stack.close, **settings)


def test_a_misspelt_setting_and_a_missing_driver_are_named(monkeypatch):
    with pytest.raises(BadClient, match="no setting 'db'; it has port, user, database"):
        load_client("mariadb", settings={"db": "shop"})
    monkeypatch.setitem(sys.modules, "pymysql", None)
    with pytest.raises(BadClient, match=r"blackstart\[mysql\]"):
        load_client("mariadb")


@needs("memcached")
def test_memcached_is_recognised_and_its_client_keeps_the_contract():
    port = reserved_port()
    with subprocess.Popen(["memcached", "--user=nobody", "--listen=127.0.0.1", f"--port={port}"]) as server:

        def stop():
            server.kill()
            server.wait()

        try:
            assert wait_until(lambda: protocol_at("127.0.0.1", port)) == "memcached"
            keeps_the_contract("memcached", "127.0.0.1", stop, port=str(port))
        finally:
            stop()


def client_error(status):
    return ClientError({"Error": {}, "ResponseMetadata": {"HTTPStatusCode": status}}, "PutItem")


@pytest.mark.parametrize(
    ("client", "definite", "unclear"),
    [
        ("mariadb", pymysql.OperationalError(1213, "Deadlock"), pymysql.OperationalError(2013, "Lost connection")),
        ("postgres", psycopg.errors.ReadOnlySqlTransaction(), psycopg.errors.AdminShutdown()),
        ("redis", redis.ReadOnlyError(), redis.TimeoutError()),
        ("redis", redis.ResponseError("NOREPLICAS Not enough"), redis.ResponseError("upstream failure")),
        ("etcd", Etcd3Exception("etcdserver: too many requests"), Etcd3Exception("etcdserver: request timed out")),
        ("memcached", pymemcache.MemcacheClientError(), pymemcache.MemcacheServerError()),
        ("rabbitmq", pika.exceptions.UnroutableError([]), pika.exceptions.NackError([])),
        ("dynamodb", client_error(400), client_error(500)),
    ],
)
def test_only_a_definite_error_is_a_refusal(client, definite, unclear):
    is_refusal = load_client(client, ())().is_refusal
    assert [is_refusal(error) for error in (definite, unclear, TimeoutError())] == [True, False, False]


def test_a_broker_that_denies_transient_queues_is_explained():
    def queue_declare(*_, **__):
        raise pika.exceptions.ConnectionClosedByBroker(541, "Feature `transient_nonexcl_queues` is deprecated.")

    client = load_client("rabbitmq", (), {"queue": "transient"})()
    client.channel = SimpleNamespace(is_open=True, queue_declare=queue_declare)
    with pytest.raises(DidNotHappen, match="use 'queue: classic'"):
        client.invoke(Invocation("enqueue", "q", "v"))
