"""A DynamoDB that fails on purpose, for an application's own tests.

::

    from blackstart.testing import Server

    with Server() as server, server.database() as database:
        orders = Orders(database.resource())
        with database.dark("b"):
            orders.place("order-7")

A :class:`Server` is a whole cluster in a process of its own: three zones, every write on three replicas. Each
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
import warnings
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final, NamedTuple
from urllib.parse import quote, urlsplit

from blackstart.aws_environment import environment
from blackstart.blocks import Block, Line, line_of_caller

WRITES: Final = ("PutItem", "UpdateItem", "DeleteItem", "BatchWriteItem", "TransactWriteItems")
"""For ``operations``. PartiQL statements are not among them."""
START_S: Final = 60.0
ANSWER_S: Final = 60.0
STOP_S: Final = 10.0
PROBLEMS_SHOWN: Final = 3
LASTING: Final = "10m"
"""A fault is lifted when its block ends; by itself only where the test process died."""


class BlackstartError(Exception):
    """The server cannot do what it was asked; the text says why."""


class NotRight(AssertionError):
    """What was done to the items is not what the application asked for; the text says what."""


class FaultLeftIn(UserWarning):
    """A test ended while a fault was still in. It was lifted."""


class NothingHit(UserWarning):
    """Bad answers were in force, and no request was made that they were for."""


class NotChecked(UserWarning):
    """A check could not judge all requests."""


class Standing(NamedTuple):
    """Something that is in, and has to be lifted."""

    words: str
    path: str
    """By which the server knows it."""
    line: Line
    """Who brought it in."""


@dataclass
class Hits:
    """How many requests a rule was about, how many of those it chose, and how many it hit."""

    matched: int = 0
    chosen: int = 0
    hit: int = 0
    id: str = ""


class Server:
    """A cluster in a process of its own. It ends with :meth:`close`, or when this process ends."""

    def __init__(self, port: int = 0, region_port: int = 0, topology: str = "lean") -> None:
        """``port`` is zone a's on loopback; b and c have the next two. ``region_port`` leads to any zone that lives. 0
        takes any that are free. ``topology`` is a shipped one or a file; backups need the archive of ``small``. The
        cluster starts in the background: whatever needs it waits."""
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
        )
        self._about: dict[str, Any] | None = None

    def __enter__(self) -> Server:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def about(self) -> Mapping[str, Any]:
        """What it said of itself when it was ready. Raises :class:`BlackstartError` where it never was."""
        if self._about is None:
            assert self._process.stdout is not None
            line = self._process.stdout.readline()
            if not line:
                _, said = self._process.communicate()
                raise BlackstartError(f"the database did not start: {said.strip() or 'it said nothing'}")
            self._about = json.loads(line)
        return self._about

    def wait(self) -> None:
        """Return once it serves. Raises :class:`BlackstartError`."""
        _ = self.about

    @property
    def endpoints(self) -> dict[str, str]:
        """The URL of each zone's own endpoint, which is dark when the zone is. Each reaches all data."""
        return dict(zip("abc", self.about["endpoints"], strict=False))

    @property
    def endpoint(self) -> str:
        """The region's URL, as an application knows it: any zone that lives answers."""
        return str(self.about["endpoint"])

    @property
    def region(self) -> str:
        return str(self.about["region"])

    def database(self, access_key: str = "", secret_key: str = "") -> Database:
        """An account, by default a new one. Any two keys will do."""
        access_key = access_key or "TEST" + secrets.token_hex(8).upper()
        return Database(self, access_key, secret_key or secrets.token_urlsafe(30))

    def ask(self, method: str, path: str, body: Any = None) -> Any:
        """Use the server's control API (``docs/control-api.yaml``). Raises :class:`BlackstartError`."""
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
        """End the process. Everything in it is gone."""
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
    """An account of a server: tables of its own, and a hand on what goes wrong. Faults of nodes, zones and the network
    hit everybody on the server; bad answers (:meth:`answering`) only this account."""

    def __init__(self, server: Server, access_key: str, secret_key: str) -> None:
        self.server = server
        self.access_key = access_key
        self.secret_key = secret_key
        self._standing: dict[str, Standing] = {}
        """Faults and bad answers that are in, by id."""

    def __enter__(self) -> Database:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def endpoint(self) -> str:
        """The region's URL: it leads to any zone that lives."""
        return self.server.endpoint

    @property
    def environment(self) -> dict[str, str]:
        """What AWS's SDKs and tools have to find in their environment to come here, and nowhere else. A profile
        (``AWS_PROFILE``), a session's token or ``AWS_ENDPOINT_URL`` must not be there."""
        return environment(self.endpoint, self.server.region, self.access_key, self.secret_key)

    def settings(self, az: str = "") -> dict[str, str]:
        """What ``boto3.client`` and ``boto3.resource`` are to be given besides the service's name; with ``az`` to go by
        way of that zone alone."""
        if az and az not in self.server.endpoints:
            raise BlackstartError(f"there is no zone {az!r}; there are {', '.join(self.server.endpoints)}")
        return {
            "endpoint_url": self.server.endpoints[az] if az else self.endpoint,
            "region_name": self.server.region,
            "aws_access_key_id": self.access_key,
            "aws_secret_access_key": self.secret_key,
        }

    def client(self, az: str = "", **more: Any) -> Any:
        """A boto3 client, by way of any living zone or of one."""
        import boto3  # type: ignore[import-untyped, unused-ignore]

        return boto3.client("dynamodb", **{**self.settings(az), **more})

    def resource(self, az: str = "", **more: Any) -> Any:
        """A boto3 resource, by way of any living zone or of one."""
        import boto3  # type: ignore[import-untyped, unused-ignore]

        return boto3.resource("dynamodb", **{**self.settings(az), **more})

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
        self._standing[done["id"]] = Standing(words, f"/faults/{done['id']}", line_of_caller())
        return str(done["id"])

    def end_fault(self, fault_id: str) -> None:
        """Lift a fault."""
        self._standing.pop(fault_id, None)
        self.server.ask("DELETE", f"/faults/{fault_id}")

    def fault(self, action: str, select: str | Sequence[str] = "all", **more: Any) -> Block[str]:
        """A fault that is in while the block runs, which is given its id."""

        def end(fault_id: str, failed: bool) -> None:
            if fault_id in self._standing:  # the end of the database lifts it, too
                self.end_fault(fault_id)

        return Block(f"the fault '{action}'", lambda: self.start_fault(action, select, **more), end)

    def dark(self, az: str) -> Block[str]:
        """A zone without power: its machines are off, and what they had not synced is gone."""
        return self.fault("power-off", f"az={az}")

    # Bad answers.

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
    ) -> Block[Hits]:
        """Answer this account's requests badly while the block runs.

        ``what`` is one of ``throttled``, ``over-limit``, ``error-before``, ``error-after``, ``cut-before``,
        ``cut-after``, ``unavailable``, ``expired``, ``slow``, ``conflict``, ``unprocessed`` and ``stale``, as DynamoDB
        words it; *after* means that the request was carried out. The rest says to which requests it happens: all that
        fit, or a ``share`` of the calls, or ``times`` calls at each zone's endpoint. SDKs try again by themselves:
        ``attempts=1`` hits only the first attempt of a call. ``seconds`` is how much ``slow`` answers are late, and how
        old ``stale`` reads are. ``every=3, operations=WRITES`` is every third write.

        The counts are in the object that the block is given, once it has ended. A rule that no request met is told
        with a warning, as the test proved nothing then.
        """
        rule = {"tables": several(tables), "operations": several(operations), "keys": several(keys), "share": share}
        wanted = {"what": what, "access_key": self.access_key, **rule}
        wanted |= {"every": every, "attempts": attempts, "times": times, "seconds": seconds}
        line = line_of_caller()

        def begin() -> Hits:
            hits = Hits()
            hits.id = self.server.ask("POST", "/api-faults", wanted)["id"]
            self._standing[hits.id] = Standing(f"the bad answer '{what}'", f"/api-faults/{hits.id}", line)
            return hits

        def end(hits: Hits, failed: bool) -> None:
            if self._standing.pop(hits.id, None) is None:
                return  # the end of the database has lifted it
            told = self.server.ask("DELETE", f"/api-faults/{hits.id}")
            hits.matched, hits.chosen, hits.hit = told["matched"], told["chosen"], told["hit"]
            if failed:
                return
            if hits.chosen and not hits.hit:
                raise BlackstartError(f"'{what}' was to happen to {hits.chosen} requests, and happened to none")
            if not hits.matched:
                line.warn(f"'{what}' met no request: this proved nothing", NothingHit)

        return Block(f"the bad answer '{what}'", begin, end)

    def throttled(self, **which: Any) -> Block[Hits]:
        """Requests over the table's throughput. See :meth:`answering` for ``which``."""
        return self.answering("throttled", **which)

    def answer_lost(self, **which: Any) -> Block[Hits]:
        """The request is carried out, and the connection breaks before its answer. See :meth:`answering`."""
        return self.answering("cut-after", **which)

    # End.

    def check(self) -> None:
        """Judge all that this account's requests did so far. Raises :class:`NotRight` where a call did its work twice,
        since its first answer got lost and the SDK sent it again; and where an acknowledged write is gone, or a strong
        read was stale. Faults must be over."""
        told = self.server.ask("POST", f"/accounts/{quote(self.access_key)}/check")
        if told["problems"]:
            first, more = told["problems"][:PROBLEMS_SHOWN], len(told["problems"]) - PROBLEMS_SHOWN
            raise NotRight("\n".join([*first, f"and {more} more"] if more > 0 else first))
        if told["doubt"]:
            warnings.warn(f"not everything could be checked: {told['doubt']}", NotChecked, stacklevel=2)

    def close(self) -> None:
        """Lift what is still in, with a warning that names it, and drop all tables."""
        while self._standing:
            _, (words, path, line) = self._standing.popitem()
            line.warn(f"{words} was still in at the end, and was lifted", FaultLeftIn)
            self.server.ask("DELETE", path)
        self.clear()

    def clear(self) -> None:
        """Drop all tables."""
        self.server.ask("DELETE", f"/accounts/{quote(self.access_key)}")


def several(names: str | Sequence[str | int]) -> list[str]:
    """One name may stand for itself."""
    return [names] if isinstance(names, str) else [str(name) for name in names]
