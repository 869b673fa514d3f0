"""The pytest fixture ``blackstart``: a per-test database on a cluster with fault injection.

The plug-in is inactive unless a test uses the fixture or pytest's settings enable it. With ``blackstart = on``, every
DynamoDB client is redirected, including those created while the application is imported::

    [tool.pytest.ini_options]
    blackstart = "on"

Each pytest-xdist worker has its own server, because a zone outage affects all tests on a server.
"""

from __future__ import annotations

import os
import socket
import sys
from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final

import pytest

if TYPE_CHECKING:
    from blackstart.testing import Database, Server

SETTING: Final = "blackstart"
TOPOLOGY: Final = "blackstart_topology"
ON: Final = ("on", "true", "yes", "1")
OFF: Final = ("", "off", "false", "no", "0")
REGION: Final = "local-1"
SHARED: Final = ("TESTS", "of-no-worth")
"""The keys of clients that are made before any test."""

_server = pytest.StashKey["Server"]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addini(SETTING, "on: every DynamoDB client of this test run connects to a Blackstart database", default="")
    parser.addini(TOPOLOGY, "a shipped topology or a file; small has the archive that backups need", default="lean")


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """With ``blackstart = on``, point AWS clients at a test server before a conftest imports the application."""
    value = str(early_config.getini(SETTING)).strip().lower()
    if value in OFF:
        return
    if value not in ON:
        raise pytest.UsageError(f"blackstart = {value}: must be on or off")
    from blackstart.aws_environment import STRANGERS, environment
    from blackstart.testing import Server

    port = free_port()
    for name in STRANGERS:
        os.environ.pop(name, None)
    os.environ |= environment(f"http://127.0.0.1:{port}", REGION, *SHARED)
    if not only_starts_workers(early_config):
        early_config.stash[_server] = Server(region_port=port, topology=topology_of(early_config))
        early_config.stash[_server].wait()  # the application may use it while it is imported


def topology_of(config: pytest.Config) -> str:
    """The configured topology. A path is relative to pytest's rootdir."""
    named = str(config.getini(TOPOLOGY))
    return str(config.rootpath / named) if (config.rootpath / named).is_file() else named


def only_starts_workers(config: pytest.Config) -> bool:
    """Whether this is the pytest-xdist controller, which runs no tests."""
    return "PYTEST_XDIST_WORKER" not in os.environ and bool(getattr(config.known_args_namespace, "numprocesses", None))


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
        return port


def pytest_unconfigure(config: pytest.Config) -> None:
    server = config.stash.get(_server, None)
    if server is not None:
        server.close()


@pytest.fixture(scope="session")
def blackstart_server(pytestconfig: pytest.Config) -> Server:
    """The cluster that all tests of this worker share."""
    from blackstart.testing import Server

    server = pytestconfig.stash.get(_server, None)
    if server is None:
        server = pytestconfig.stash[_server] = Server(topology=topology_of(pytestconfig))
    with suppress(ImportError):  # boto3 is optional; it loads while the server starts
        import blackstart.boto3_session  # noqa: F401
    return server


@pytest.fixture
def blackstart(
    blackstart_server: Server, pytestconfig: pytest.Config, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Database]:
    """An empty database for this test. Clients created during the test connect to it; with ``blackstart = on``, so do
    clients created earlier."""
    from blackstart.aws_environment import STRANGERS

    for name in STRANGERS:
        monkeypatch.delenv(name, raising=False)
    on = str(pytestconfig.getini(SETTING)).strip().lower() in ON
    with blackstart_server.database(*(SHARED if on else ())) as database:
        for name, value in database.environment.items():
            monkeypatch.setenv(name, value)
        if on:
            database.clear()  # tests without this fixture may leave tables
        if "boto3" in sys.modules:
            from blackstart.boto3_session import fresh_session

            monkeypatch.setattr("boto3.DEFAULT_SESSION", fresh_session())  # the old one has an earlier test's keys
        yield database
