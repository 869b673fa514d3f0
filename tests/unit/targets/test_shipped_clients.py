"""The shipped clients that need no container; tests/e2e has the others."""

import subprocess
import sys
from contextlib import ExitStack
from urllib.parse import urlsplit

import pytest

from blackstart.client import BadClient
from chaos.audit.sockets import protocol_at
from loadgen.clients.base import PASSWORD_VARIABLE
from loadgen.custom.plugin import load_client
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
