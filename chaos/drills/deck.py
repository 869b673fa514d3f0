"""Makes a deck of incidents for a Compose project, from what discovery has found of it. Pure."""

from __future__ import annotations

import re
import shlex
from collections.abc import Collection, Iterator, Sequence
from typing import Any, Literal, NamedTuple
from urllib.parse import unquote

from blackstart._shared.masking.position import SECRET_VARIABLE
from chaos.audit.copy.project import Project, literal
from chaos.audit.model.layout import Layout
from chaos.audit.planning.series import tiers
from chaos.faults.node.disk_full import STEM_IN_DRILLS

Document = dict[str, Any]
Solution = list[Document]

ROLL_BACK: Document = {"roll-back": True}
SQL_STORES = ("postgres", "mysql")
WRONG_PASSWORD = "rotated-last-night"
DELAY = "1500ms"
SURGE_RATE = 200
SCALED_TO = 3
IN_THE_HISTORY = "Compare the versions of the Compose file in history/."


class Incident(NamedTuple):
    """One incident of a deck."""

    name: str
    """That of its file."""
    cause: str
    """As the post-mortem gives it."""
    service: str
    action: Document
    difficulty: Literal["easy", "medium", "hard"]
    hints: Sequence[str]
    solution: Solution


def _compose(*words: str) -> Document:
    return {"compose": list(words)}


def _restart(*services: str) -> Document:
    return _compose("restart", "--timeout", "2", *services)


class DeckMaker:
    """Lists the incidents that a project can have. ``bad_release`` are the options of that fault, if it is wanted."""

    def __init__(self, project: Project, layout: Layout, bad_release: Document | None) -> None:
        self._project = project
        self._layout = layout
        self._bad_release = bad_release
        reached = layout.reached() & layout.services.keys()
        self._reached = [name for tier in tiers(layout) for name in tier if name in reached]
        self._stores = {name: store for name in self._reached if (store := layout.store_of(name))}
        others = [name for name in self._reached if name not in self._stores]
        callers_of_stores = {caller for caller, name in layout.links if name in self._stores}
        self._applications = [name for name in others if name in callers_of_stores] or others[-1:]

    @property
    def application(self) -> str:
        """The service with the application's code; empty if there is none."""
        return next(iter(self._applications), "")

    def incidents(self) -> Iterator[Incident]:
        for name in self._applications:
            yield from self._bad_variables(name)
        if self.application:
            yield from self._of_the_application(self.application)
        for name in sorted(self._layout.awaited_workers):
            yield from self._of_a_worker(name)
        for name, store in self._stores.items():
            if store.kind in SQL_STORES:
                yield from self._of_a_sql_store(name, store.kind)
            if store.kind == "redis":
                yield self._out_of_memory(name)
            if not store.cache:
                yield from self._of_any_store(name)
        for name in self._reached:
            disks = self._layout.services[name].disks()
            if disks and not disks[0].sharers and self._holds_writes(name, disks[0].path):
                yield self._disk_full(name, disks[0].path)

    def _holds_writes(self, name: str, path: str) -> bool:
        store = self._stores.get(name)
        return (name, path) in self._layout.journeys_data or (store is not None and not store.cache)

    def _then_callers(self, name: str, *steps: Document) -> Solution:
        """A caller may keep a dead connection, or the address of a container that is gone."""
        callers = [caller for caller, called in self._layout.links if called == name and caller not in self._stores]
        return [*steps, _restart(*sorted(callers))] if callers else list(steps)

    def _bad_variables(self, name: str) -> Iterator[Incident]:
        """At most one with a store's password, and one with the name of a service that it calls."""
        written = self._project.services[name].get("environment") or {}
        variables = {variable: literal(str(value)) for variable, value in written.items() if value}
        called = [other for caller, other in self._layout.links if caller == name]
        passwords = {value for other in called for value in self._passwords_of(other)}
        for variable, value in variables.items():
            if change := _with_wrong_password(variable, value, passwords):
                options = {"name": variable, **change}
                yield self._bad_variable("wrong-password", "a wrong password", name, options, "medium")
                break
        for variable, value in variables.items():
            if found := next(filter(None, (_host_in(variable, value, other) for other in called)), None):
                options = {"name": variable, "replace": found[0], "value": f"{found[1]}{found[2]}-primary"}
                yield self._bad_variable("wrong-host", "a wrong host name", name, options, "easy")
                break

    def _passwords_of(self, name: str) -> list[str]:
        variables = self._project.services[name].get("environment") or {}
        return [literal(str(value)) for variable, value in variables.items() if "PASS" in variable.upper() and value]

    def _bad_variable(
        self, stem: str, what: str, name: str, options: Document, difficulty: Literal["easy", "medium"]
    ) -> Incident:
        hints = [f"Read the log of {name}.", f"{name} was deployed a moment ago.", IN_THE_HISTORY]
        action = {"action": "bad-variable", "with": options}
        solution = self._then_callers(name, ROLL_BACK)
        return Incident(f"{stem}.{name}", f"{name} was deployed with {what}", name, action, difficulty, hints, solution)

    def _of_the_application(self, name: str) -> Iterator[Incident]:
        roll_back = self._then_callers(name, ROLL_BACK)
        if self._bad_release is not None:
            hints = ["Which container is the youngest?", f"Look at the image of {name}.", IN_THE_HISTORY]
            action = {"action": "bad-release", "with": self._bad_release}
            yield Incident(f"bad-release.{name}", f"a bad release of {name}", name, action, "easy", hints, roll_back)
        hints = ["Look at 'docker compose ps -a' twice.", f"Why does {name} exit with 137?", IN_THE_HISTORY]
        cause = f"{name} was deployed with too little memory, and died at every start"
        yield Incident(f"crash-loop.{name}", cause, name, {"action": "memory-limit"}, "medium", hints, roll_back)
        yield self._hang(name)
        if self._layout.traffic.urls:
            hints = ["Nothing is broken.", "Count the requests in the logs.", f"Can {name} be scaled?"]
            action = {"action": "surge", "with": {"rate": SURGE_RATE}}
            scale = _compose("up", "-d", "--no-recreate", "--scale", f"{name}={SCALED_TO}")
            solution = self._then_callers(name, scale)
            yield Incident("surge", "far more visitors came than usual", "", action, "hard", hints, solution)

    def _hang(self, name: str) -> Incident:
        hints = ["All containers run. Do all of them answer?", f"When did {name} last write to its log?"]
        solution = self._then_callers(name, _restart(name))
        return Incident(f"hang.{name}", f"{name} hung", name, {"action": "pause"}, "easy", hints, solution)

    def _of_a_worker(self, name: str) -> Iterator[Incident]:
        hints = ["All requests are answered. What happens after the answer?", "Look at 'docker compose ps -a'."]
        start = [_compose("start", name)]
        yield Incident(f"dead.{name}", f"{name} died", name, {"action": "crash"}, "easy", hints, start)
        hints = [hints[0], f"When did {name} last write to its log?"]
        yield Incident(f"hang.{name}", f"{name} hung", name, {"action": "pause"}, "medium", hints, [_restart(name)])

    def _of_a_sql_store(self, name: str, kind: str) -> Iterator[Incident]:
        sessions = "pg_stat_activity" if kind == "postgres" else "SHOW PROCESSLIST"
        stop_client = [_compose("stop", "reports")]
        options = {"store": kind}
        hints = ["What do the slow requests have in common?", f"Look at {sessions}.", "Who reconnects at once?"]
        cause = f"a reporting job kept the tables of {name} locked"
        action = {"action": "held-lock", "with": options}
        yield Incident(f"held-lock.{name}", cause, name, action, "hard", hints, stop_client)
        hints = ["Try to log in to the database.", "Who has all those connections?", "Which service is new?"]
        cause = f"a reporting job took all connections to {name}"
        action = {"action": "held-connections", "with": options}
        yield Incident(f"held-connections.{name}", cause, name, action, "medium", hints, stop_client)
        hints = ["Do reads still work?", f"Read the logs of {name} and its callers.", "Look at the server's settings."]
        action = {"action": "store-read-only", "with": options}
        solution = self._then_callers(name, ROLL_BACK) if kind == "mysql" else [self._allow_writes(name)]
        yield Incident(f"read-only.{name}", f"{name} was left read-only", name, action, "medium", hints, solution)

    def _allow_writes(self, name: str) -> Document:
        variables = self._project.services[name].get("environment") or {}
        user = (self._stores[name].settings or {}).get("user") or str(variables.get("POSTGRES_USER") or "postgres")
        statements = ("-c", "ALTER SYSTEM RESET default_transaction_read_only", "-c", "SELECT pg_reload_conf()")
        return _compose("exec", name, "psql", "-U", user, "-d", "postgres", *statements)

    def _out_of_memory(self, name: str) -> Incident:
        hints = [f"Try to write a key to {name}.", "Look at 'INFO memory'.", IN_THE_HISTORY]
        action = {"action": "store-out-of-memory"}
        solution = self._then_callers(name, ROLL_BACK)
        return Incident(f"out-of-memory.{name}", f"{name} ran out of memory", name, action, "medium", hints, solution)

    def _of_any_store(self, name: str) -> Iterator[Incident]:
        yield self._hang(name)
        hints = ["Which routes are slow, and what do they share?", f"Time a connection to {name} from its caller."]
        action = {"action": "latency", "with": {"delay": DELAY}}
        solution = self._then_callers(name, _compose("restart", name))
        yield Incident(f"slow.{name}", f"the network of {name} became slow", name, action, "hard", hints, solution)

    def _disk_full(self, name: str, path: str) -> Incident:
        hints = ["Do reads still work?", f"Read the log of {name}.", f"What is the largest file in {path}?"]
        # In a container of its own, since the service may be unable to start.
        remove = f"rm {shlex.quote(path)}/{STEM_IN_DRILLS}-*"
        steps = [_compose("run", "--rm", "--no-deps", "--user", "0", "--entrypoint", "sh", name, "-c", remove)]
        solution = self._then_callers(name, *steps, _compose("restart", name))
        cause = f"a forgotten export filled the disk of {name}"
        return Incident(f"disk-full.{name}", cause, name, {"action": "disk-full"}, "medium", hints, solution)


def _with_wrong_password(variable: str, value: str, passwords: Collection[str]) -> Document | None:
    """How to change a variable that is a password, or has one in a URL. The deck must not hold the password itself."""
    if value in passwords and SECRET_VARIABLE.search(variable):
        return {"value": WRONG_PASSWORD}
    found = re.search(r"(//[^:/@]*:)([^/@]+)@", value)
    if found and unquote(found[2]) in passwords:
        return {"replace": found[1], "value": f"{found[1]}{WRONG_PASSWORD}-"}
    return None


def _host_in(variable: str, value: str, service: str) -> re.Match[str] | None:
    """Where a variable names a service as a host: what precedes it, and the name."""
    if found := re.search(rf"(@|//|host=)({re.escape(service)})(?=$|[:/ ;])(?![^/ ]*@)", value):
        return found
    # A database or a user may have the service's name too.
    if re.search("NAME|USER|DATABASE|PASS|TYPE|ENGINE|DRIVER|ADAPTER", variable.upper().replace("HOSTNAME", "")):
        return None
    return re.match(rf"()({re.escape(service)})(?=$|:)", value)
