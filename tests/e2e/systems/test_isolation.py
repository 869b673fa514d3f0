"""``blackstart isolation`` against Debian's PostgreSQL and MariaDB, whose anomalies are known."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import quote

import pytest

from blackstart.errors import InputError
from loadgen.isolation.database import database_at
from tests.helpers.blackstart import Blackstart, wait_until
from tests.helpers.programs import needs, repeated
from tests.helpers.servers.ports import reserved_port

pytestmark = [pytest.mark.slow, needs("pg_createcluster"), needs("mariadbd")]

PASSWORD = "s3cret@/ä"
G0_AND_G1 = {"G0", "G1a", "G1b", "G1c"}
USER = "nobody" if os.geteuid() == 0 else None  # the servers refuse to run as root


def tables(url):
    """How many tables of the command there are; None while the server does not answer."""
    try:
        with database_at(url).session() as execute:
            return execute("SELECT count(*) FROM information_schema.tables WHERE table_name LIKE 'blackstart%'")
    except InputError:
        return None


@contextmanager
def server(scheme, database, seed, initialise, serve):
    """Run two commands in a new folder that has a file ``seed``, and yield the URL of the server."""
    port = reserved_port()
    url = f"{scheme}://tester:{quote(PASSWORD, safe='')}@127.0.0.1:{port}/{database}"
    with tempfile.TemporaryDirectory(prefix="blackstart-sql-") as home:
        Path(home, "seed").write_text(seed)
        shutil.chown(home, USER or os.geteuid())
        subprocess.run(initialise.format(home=home).split(), cwd=home, user=USER, check=True)
        with subprocess.Popen(serve.format(home=home, port=port).split(), cwd=home, user=USER) as process:
            try:
                wait_until(lambda: tables(url) == 0, 60)
                yield url
            finally:
                process.send_signal(signal.SIGQUIT)


@pytest.fixture(scope="module")
def postgresql():
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
    initialise = f"{programs}/initdb -D data -U tester --pwfile seed -A scram-sha-256 -E UTF8 --no-locale --no-sync"
    serve = f"{programs}/postgres -D data -h 127.0.0.1 -p {{port}} -k {{home}} -c log_min_messages=fatal"
    with server("postgresql", "postgres", PASSWORD, initialise, serve) as url:
        yield url


@pytest.fixture(scope="module")
def mariadb():
    seed = f"""SET NAMES utf8mb4;
        CREATE DATABASE shop;
        GRANT ALL ON shop.* TO tester@'127.0.0.1' IDENTIFIED BY '{PASSWORD}';"""
    options = "--no-defaults --datadir={home}/data --skip-name-resolve"
    serve = (
        f"mariadbd {options} --bind-address=127.0.0.1 --port={{port}} --socket={{home}}/socket "
        "--init-file={home}/seed --loose-innodb-snapshot-isolation=OFF"
    )
    with server("mysql", "shop", seed, f"mariadb-install-db {options} --skip-test-db", serve) as url:
        yield url


@pytest.fixture
def command(without_database, tmp_path):
    return Blackstart(tmp_path, "local", cwd=tmp_path, installation=without_database)


def examine(command, url):
    """By isolation level, the anomalies by name and the models that were not refuted."""
    code, answer = command.call("isolation", url, "--yes", "--json", timeout_s=60)
    assert (code, tables(url)) == (0, 0), command.said()
    assert "s3cret" not in f"{answer}{command.said()}"
    seen = {level["level"]: {found["anomaly"]: found for found in level["anomalies"]} for level in answer["levels"]}
    return seen, {level["level"]: level["not_refuted"] for level in answer["levels"]}


@repeated(5)
def test_postgresql_has_the_anomalies_that_its_manual_allows(command, postgresql, turn):
    seen, models = examine(command, postgresql)
    assert set(seen["read committed"]) >= {"lost-update", "G-single", "G2-item", "PMP", "G2"}
    assert "OTV" not in seen["read committed"]
    assert G0_AND_G1.isdisjoint(seen["read committed"])
    if unrepeatable := seen["read committed"].get("internal"):
        assert len(unrepeatable["operations"]) == 2, "the example needs the writer too"
    assert set(seen["repeatable read"]) == {"G2-item", "G2"}
    assert sum(line.endswith("COMMIT;") for line in seen["repeatable read"]["G2-item"]["sql"]) == 2
    assert all(name.endswith(("-process", "-realtime")) for name in seen["serializable"])
    assert models["read committed"] == ["read-committed"]
    assert models["repeatable read"] == ["strong-snapshot-isolation"]


@repeated(5)
def test_repeatable_read_of_mariadb_is_not_snapshot_isolation(command, mariadb, turn):
    seen, models = examine(command, mariadb)
    assert {"lost-update", "G-single"} & set(seen["repeatable read"])
    assert G0_AND_G1.isdisjoint(seen["repeatable read"])
    assert models["repeatable read"] == ["read-committed"]
    assert {"G1a", "OTV"} <= set(seen["read uncommitted"])
    assert "OTV" not in seen["read committed"]
    assert "then updates one" in seen["repeatable read"]["PMP"]["what"], "only writes see the phantom"
    assert "G2" in seen["repeatable read"]
    assert {"OTV", "PMP", "G2"}.isdisjoint(seen["serializable"])


@pytest.mark.parametrize("system", ["postgresql", "mariadb"])
def test_it_writes_only_with_consent_and_drops_its_table_when_stopped(command, request, system):
    url = request.getfixturevalue(system)
    assert command.call("isolation", url) == (2, {})
    assert "nothing was written" in command.said()
    assert command.call("isolation", url.replace("s3cret", "s3cret-wrong"), "--yes") == (2, {})
    process = command.start("isolation", url, "--yes")
    wait_until(lambda: tables(url) == 1, 30)
    process.terminate()
    process.communicate(timeout=30)
    assert (process.returncode, tables(url)) == (3, 0)
    assert "s3cret" not in command.said()
