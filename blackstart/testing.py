"""A DynamoDB that fails on purpose, for an application's own tests.

::

    from blackstart.testing import Server

    with Server() as server, server.database() as database:
        orders = Orders(database.resource())
        with database.dark("b"):
            orders.place("order-7")

A :class:`Server` is a full cluster in a separate process: three zones, every write on three replicas. Each
:class:`Database` is an account in it, empty at first, so that tests can use the same table names side by side. With
pytest, the fixture ``blackstart`` is one (:mod:`blackstart.pytest_plugin`).

boto3 is needed only by :meth:`Database.client` and :meth:`Database.resource`.
"""

from __future__ import annotations

import http.client
import json
import os
import secrets
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, NamedTuple
from urllib.parse import quote, urlsplit

from blackstart._shared.aws.environment import environment
from blackstart.blocks import Block, Line, line_of_caller
from blackstart.seed_files import packed

WRITES: Final = ("PutItem", "UpdateItem", "DeleteItem", "BatchWriteItem", "TransactWriteItems")
"""For ``operations``. PartiQL statements are not among them."""
ANSWER_S: Final = 60.0
STOP_S: Final = 10.0
PROBLEMS_SHOWN: Final = 3
LASTING: Final = "10m"
"""Timeout of a fault, in case the test process dies before its block ends."""


class BlackstartError(Exception):
    """The server could not carry out a request."""


class NotRight(AssertionError):
    """Raised if :meth:`Database.check` finds a duplicate write, a lost write or a stale read in a test's database."""


class FaultLeftIn(UserWarning):
    """A test ended with an active fault, which was reverted."""


class NothingHit(AssertionError):
    """An API fault hit no request, so the test proved nothing about it."""


class NotChecked(AssertionError):
    """:meth:`Database.check` found nothing wrong, but could not judge all requests, or saw none."""


class Standing(NamedTuple):
    """An active fault that must be reverted."""

    words: str
    path: str
    """Its path in the control API."""
    line: Line
    """The line that injected it."""


@dataclass
class Hits:
    """The number of requests that an API fault matched, selected and affected."""

    matched: int = 0
    chosen: int = 0
    hit: int = 0
    id: str = ""


class Server:
    """Runs an embedded cluster for tests in a subprocess, until :meth:`close` or until this process ends."""

    def __init__(self, port: int = 0, region_port: int = 0, topology: str = "lean") -> None:
        """Start the cluster in the background; calls that need it wait. ``port`` is zone a's loopback port; b and c use
        the next two. ``region_port`` routes to any available zone. 0 picks free ports. ``topology`` is a built-in name
        or a file; backups need the archive of ``small``."""
        self._home = tempfile.TemporaryDirectory(prefix="blackstart-")
        program = [sys.executable, "-m", "blackstart", "serve", "--json", "--with-parent"]
        program += ["--port", str(port), "--region-port", str(region_port), "--topology", topology]
        self._process = subprocess.Popen(
            [*program, "--accept-any-credentials"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            env={**os.environ, "XDG_STATE_HOME": self._home.name},
            process_group=0,  # it must outlive Ctrl-C, for the fixtures that tidy up
        )
        self._about: dict[str, Any] | None = None

    def __enter__(self) -> Server:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def about(self) -> Mapping[str, Any]:
        """The server's connection details. Raises :class:`BlackstartError` if it failed to start."""
        if self._about is None:
            assert self._process.stdout is not None
            line = self._process.stdout.readline()
            if not line:
                _, said = self._process.communicate()
                raise BlackstartError(f"the database did not start: {said.strip() or 'no output'}")
            self._about = json.loads(line)
        return self._about

    def wait(self) -> None:
        """Wait until the server is ready. Raises :class:`BlackstartError` if it failed to start."""
        _ = self.about

    @property
    def endpoints(self) -> dict[str, str]:
        """The URL of each zone's endpoint, which goes down with its zone. Each serves all data."""
        return dict(zip("abc", self.about["endpoints"], strict=False))

    @property
    def endpoint(self) -> str:
        """The regional URL, which routes to any available zone."""
        return str(self.about["endpoint"])

    @property
    def region(self) -> str:
        return str(self.about["region"])

    def database(self, access_key: str = "", secret_key: str = "") -> Database:
        """Return a :class:`Database` for the account with these keys (any are accepted), by default a new one."""
        access_key = access_key or "TEST" + secrets.token_hex(8).upper()
        database = Database(self, access_key, secret_key or secrets.token_urlsafe(30))
        database.ask("PUT", body={})
        return database

    def ask(self, method: str, path: str, body: Any = None) -> Any:
        """Call the control API (``docs/control-api.yaml``) and return its JSON reply. Raises ``BlackstartError``."""
        connection = http.client.HTTPConnection(urlsplit(self.about["control"]).netloc, timeout=ANSWER_S)
        head = {"Authorization": f"Bearer {self.about['token']}", "Content-Type": "application/json"}
        try:
            connection.request(method, path, None if body is None else json.dumps(body), head)
            answer = connection.getresponse()
            told = json.loads(answer.read())
        except (OSError, http.client.HTTPException) as error:
            raise BlackstartError(f"the database's process does not answer: {error}") from error
        finally:
            connection.close()
        if answer.status >= 400:
            raise BlackstartError("\n".join(filter(None, [told["error"], told.get("hint")])))
        return told

    def close(self) -> None:
        """Stop the server and discard its data."""
        for stream in (self._process.stdin, self._process.stdout, self._process.stderr):
            if stream is not None:
                with suppress(OSError):
                    stream.close()
        try:
            self._process.wait(STOP_S)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        self._home.cleanup()


class Database:
    """An account on a server, with its own tables and methods to inject faults. Node, zone and network faults affect
    all accounts; API faults (:meth:`answering`) affect only this one."""

    def __init__(self, server: Server, access_key: str, secret_key: str) -> None:
        self.server = server
        self.access_key = access_key
        self.secret_key = secret_key
        self._standing: dict[str, Standing] = {}
        """Active faults and API faults, by id."""
        self._blocks: list[Block[Any]] = []
        self.faults_injected = 0

    def __enter__(self) -> Database:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is not None:
            self._blocks.clear()  # the error may be why they never began
        self.close()

    @property
    def endpoint(self) -> str:
        """The regional URL, which routes to any available zone."""
        return self.server.endpoint

    @property
    def environment(self) -> dict[str, str]:
        """Environment variables that point AWS SDKs and tools at this database only. ``AWS_PROFILE``, session tokens,
        ``AWS_ENDPOINT_URL`` and ``AWS_ENDPOINT_DISCOVERY_ENABLED`` must be unset."""
        return environment(self.endpoint, self.server.region, self.access_key, self.secret_key)

    def settings(self, az: str = "") -> dict[str, str]:
        """Keyword arguments for ``boto3.client`` and ``boto3.resource``. ``az`` selects that zone's endpoint."""
        if az and az not in self.server.endpoints:
            raise BlackstartError(f"there is no zone {az!r}; there are {', '.join(self.server.endpoints)}")
        return {
            "endpoint_url": self.server.endpoints[az] if az else self.endpoint,
            "region_name": self.server.region,
            "aws_access_key_id": self.access_key,
            "aws_secret_access_key": self.secret_key,
        }

    def client(self, az: str = "", **more: Any) -> Any:
        """A boto3 client for the region, or for zone ``az``."""
        import boto3  # type: ignore[import-untyped, unused-ignore]

        return boto3.client("dynamodb", **{**self.settings(az), **more})

    def resource(self, az: str = "", **more: Any) -> Any:
        """A boto3 resource for the region, or for zone ``az``."""
        import boto3  # type: ignore[import-untyped, unused-ignore]

        return boto3.resource("dynamodb", **{**self.settings(az), **more})

    def ask(self, method: str, path: str = "", body: Any = None) -> Any:
        """Call the control API below this account's path."""
        return self.server.ask(method, f"/accounts/{quote(self.access_key, safe='')}/{path}".rstrip("/"), body)

    def make_default(self) -> None:
        """Receive the requests of keys that have no :class:`Database`, such as moto's or hard-coded ones."""
        self.ask("PUT", body={"default": True})

    # Data.

    def seed(self, *definitions: str | Path, items: Mapping[str, str | Path] | None = None) -> list[str]:
        """Create tables from CloudFormation or SAM templates or the output of ``describe-table``. ``items`` names, by
        table, a file or directory that ``blackstart cluster import`` reads. Returns the names of all tables."""
        seeds = [*map(packed, definitions), *(packed(source, table) for table, source in (items or {}).items())]
        return list(self.ask("POST", "seed", seeds)["tables"])

    def settle(self) -> list[str]:
        """Wait until all tables are active and their indexes have caught up. Returns the tables' names."""
        return list(self.ask("POST", "settle")["tables"])

    def snapshot(self) -> dict[str, Any]:
        """Each table's definition and items, by its name."""
        return dict(self.ask("GET", "tables"))

    def restore(self, snapshot: Mapping[str, Any]) -> None:
        """Return to a :meth:`snapshot`."""
        self.ask("PUT", "tables", snapshot)

    def expire(self, after: float = 0.0) -> None:
        """Delete the items whose TTL will have passed in ``after`` seconds, by this process's clock, frozen or not."""
        self.ask("POST", "expire", {"now": time.time() + after})

    # Faults.

    def start_fault(self, action: str, select: str | Sequence[str] = "all", **more: Any) -> str:
        """Inject a fault by its action in playbooks, and return its id once its effect was observed. Its options are
        keywords: ``lag="200ms"``. :meth:`end_fault` reverts it."""
        options = {name: more.pop(name) for name in list(more) if name not in ("mode", "seed", "unsafe", "for", "with")}
        selectors = several(select)
        wanted = {"action": action, "select": selectors, "for": LASTING, "unsafe": True, "with": options, **more}
        done = self.server.ask("POST", "/faults", wanted)
        if done["state"] != "confirmed":
            self.server.ask("DELETE", f"/faults/{done['id']}")
            raise BlackstartError(f"{action} had no effect: {done['detail']}")
        words = f"the fault '{action} of {', '.join(selectors)}'"
        self.faults_injected += 1
        self._standing[done["id"]] = Standing(words, f"/faults/{done['id']}", line_of_caller())
        return str(done["id"])

    def end_fault(self, fault_id: str) -> None:
        """Revert a fault."""
        self._standing.pop(fault_id, None)
        self.server.ask("DELETE", f"/faults/{fault_id}")

    def fault(self, action: str, select: str | Sequence[str] = "all", **more: Any) -> Block[str]:
        """Inject a fault for a ``with`` block, which receives its id."""

        def end(fault_id: str, failed: bool) -> None:
            if fault_id in self._standing:  # close() may have reverted it
                self.end_fault(fault_id)

        self._blocks.append(Block(f"the fault '{action}'", lambda: self.start_fault(action, select, **more), end))
        return self._blocks[-1]

    def dark(self, az: str) -> Block[str]:
        """Power off a zone for a ``with`` block. Its unsynced writes are lost."""
        return self.fault("power-off", f"az={az}")

    # API faults.

    def answering(
        self,
        what: str,
        *,
        tables: str | Sequence[str] = (),
        operations: str | Sequence[str] = (),
        keys: str | Sequence[str | int] = (),
        share: float = 1.0,
        every: int = 1,
        attempts: int = 0,
        times: int = 0,
        seconds: float = 0.0,
        nth: int = 0,
    ) -> Block[Hits]:
        """Inject an API fault for this account while the block runs.

        ``what`` is one of ``throttled``, ``over-limit``, ``error-before``, ``error-after``, ``cut-before``,
        ``cut-after``, ``unavailable``, ``expired``, ``slow``, ``conflict``, ``unprocessed``, ``stale`` and
        ``index-lag``. Errors use DynamoDB's wording; *after* means that the request was executed.

        The other arguments select requests: all that match, a ``share`` of the calls, or ``times`` calls per zone
        endpoint. SDKs retry automatically; ``attempts=1`` affects only a call's first attempt. ``seconds`` is the delay
        of ``slow`` responses or the age of ``stale`` reads. ``every=3, operations=WRITES`` is every third write, and
        ``nth=3`` only the block's third call.

        The block receives a :class:`Hits`, which is filled in on exit. Raises :class:`NothingHit` then if no request
        was hit, because the test proved nothing.
        """
        rule = {"tables": several(tables), "operations": several(operations), "keys": several(keys), "share": share}
        wanted = {"what": what, "access_key": self.access_key, **rule}
        wanted |= {"every": every, "attempts": attempts, "times": times, "seconds": seconds, "nth": nth}
        line = line_of_caller()

        def begin() -> Hits:
            hits = Hits()
            hits.id = self.server.ask("POST", "/api-faults", wanted)["id"]
            self.faults_injected += 1
            self._standing[hits.id] = Standing(f"the API fault '{what}'", f"/api-faults/{hits.id}", line)
            return hits

        def end(hits: Hits, failed: bool) -> None:
            if self._standing.pop(hits.id, None) is None:
                return  # close() has reverted it
            told = self.server.ask("DELETE", f"/api-faults/{hits.id}")
            hits.matched, hits.chosen, hits.hit = told["matched"], told["chosen"], told["hit"]
            if failed:
                return
            if hits.chosen and not hits.hit:
                raise BlackstartError(f"'{what}' selected {hits.chosen} requests but affected none")
            if not hits.matched:
                raise NothingHit(
                    f"'{what}' matched no request, so this proved nothing. Check its tables, operations and keys, and "
                    "that the client uses this database. If none is meant to match, expect NothingHit."
                )
            if not hits.hit:
                raise NothingHit(
                    f"'{what}' chose none of the {hits.matched} requests that matched, so this proved nothing. "
                    "Make more calls, or give a smaller 'every' or a larger 'share'."
                )

        self._blocks.append(Block(f"the API fault '{what}'", begin, end))
        return self._blocks[-1]

    def throttled(self, **which: Any) -> Block[Hits]:
        """Throttle requests as over the table's throughput. See :meth:`answering` for ``which``."""
        return self.answering("throttled", **which)

    def answer_lost(self, **which: Any) -> Block[Hits]:
        """In a ``with`` block, execute requests but cut the connection before the reply. See :meth:`answering`."""
        return self.answering("cut-after", **which)

    # End.

    def check(self) -> None:
        """Check this account's requests so far. Raises :class:`NotRight` if an SDK retry after a lost response applied
        a call twice, an acknowledged write was lost, or a strongly consistent read was stale. Raises
        :class:`NotChecked` if it cannot tell. No fault may be active."""
        told = self.ask("POST", "check")
        if told["problems"]:
            first, more = told["problems"][:PROBLEMS_SHOWN], len(told["problems"]) - PROBLEMS_SHOWN
            raise NotRight("\n".join([*first, f"and {more} more"] if more > 0 else first))
        if told["doubt"]:
            raise NotChecked(
                f"not everything could be checked: {told['doubt']}\n"
                "If the test's own assertions cover this, call check() inside contextlib.suppress(NotChecked)."
            )
        if not told["decisions"]:
            raise NotChecked(
                "no request on an item has reached this database, so nothing was checked. Does the client use it?"
            )

    def close(self) -> None:
        """Revert active faults, with a warning for each, drop all tables, and :meth:`require_faults_began`."""
        self.revert_leftovers()
        self.clear()
        self.require_faults_began()

    def require_faults_began(self) -> None:
        """Raise :class:`~blackstart.blocks.NeverBegan` if a fault since the last call lacked its ``with``."""
        blocks, self._blocks = self._blocks, []
        for block in blocks:
            block.require_use()

    def revert_leftovers(self) -> None:
        """Revert active faults, with a warning for each."""
        while self._standing:
            _, (words, path, line) = self._standing.popitem()
            line.warn(f"{words} was still active at the end, and was reverted", FaultLeftIn)
            self.server.ask("DELETE", path)

    def clear(self) -> None:
        """Drop all tables."""
        self.ask("DELETE")


def several(names: str | Sequence[str | int]) -> list[str]:
    """Convert one or more names to a list."""
    return [names] if isinstance(names, str) else [str(name) for name in names]
