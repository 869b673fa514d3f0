"""What ``audit`` and ``init`` share."""

from __future__ import annotations

import shlex
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Annotated, NamedTuple

import typer

from blackstart.errors import InputError
from chaos.audit.copy import project
from chaos.audit.copy.bound_volumes import with_bound_volumes
from chaos.audit.copy.firewall import ALLOWANCES
from chaos.audit.copy.paging import without_alertmanager
from chaos.audit.copy.sandbox import Sandbox, private_copy, refuse_unsafe
from chaos.audit.copy.trimming import trimmed
from chaos.audit.discovery import Discovery
from chaos.audit.environment import CopyEnvironment
from chaos.audit.gaps import Gap
from chaos.audit.load.traffic import traffic_as_in, traffic_of
from chaos.audit.model import Traffic
from chaos.audit.runner import Runner, targets_on
from chaos.broken_pipe import signals_interrupt
from chaos.commands.compose.flags import Allowed, Files, Journeys, Profiles, Skipped
from chaos.commands.terminal import console
from chaos.engine.stop import StopRequest
from chaos.nemesis.lockout import refuse_if_locked

TIMEOUT_S = 10.0
REPEAT_S = 20.0

Urls = Annotated[
    list[str] | None, typer.Option("--url", help="A route to GET, such as http://localhost:8080/cart; repeatable.")
]
OpenApi = Annotated[
    Path | None,
    typer.Option(metavar="FILE", help="Request an OpenAPI file's GET routes, and play journeys made from it."),
]
GenerateWrites = Annotated[
    bool | None,
    typer.Option(
        "--generate-writes/--no-generate-writes",
        help="Whether to make journeys from an OpenAPI file; by default, unless there is an --allow.",
        show_default=False,
    ),
]
FollowLinks = Annotated[
    bool | None,
    typer.Option(
        "--follow-links/--no-follow-links",
        help="Whether to look for routes in pages and for an OpenAPI file; by default, unless there is an --allow.",
        show_default=False,
    ),
]
Locustfile = Annotated[Path | None, typer.Option(metavar="FILE", help="Generate the load with Locust.")]
Recovery = Annotated[
    str | None, typer.Option(help="How long recovery may take: 45s, or half as long again as the project's start.")
]


class Limits(NamedTuple):
    timeout_s: float
    recovery_s: float | None
    budget_s: float
    copies: int | None
    requires_alerts: bool = False


def split(values: Sequence[str] | None) -> list[str]:
    """The values of a repeatable option, which may also be separated by commas."""
    return [part.strip() for value in values or () for part in value.split(",") if part.strip()]


class Subject:
    """The project that the options describe. Raises :class:`InputError` if it cannot be copied."""

    def __init__(self, files: Files, profiles: Profiles, skipped: Skipped, allowed: Allowed) -> None:
        self.skipped, self.allowed = split(skipped), split(allowed)
        if unknown := set(self.allowed) - set(ALLOWANCES):
            raise InputError(f"--allow takes {', '.join(ALLOWANCES)}, not '{min(unknown)}'")
        self.project, self.left_out = trimmed(
            with_bound_volumes(project.load(files or (), split(profiles), self.skipped))
        )
        if self.allowed:
            self.project, alertmanagers = without_alertmanager(self.project)
            self.left_out += alertmanagers
        refuse_unsafe(self.project)
        options = {"profile": split(profiles), "skip": self.skipped, "allow": self.allowed}
        flags = [f"--{name}={value}" for name, values in options.items() for value in values]
        self.command = shlex.join(["blackstart", "audit", *map(str, files or ()), *flags])
        self._said: dict[str, float] = {}

    def say(self, text: str) -> None:
        """Print progress. The same line comes again only after a while."""
        if time.monotonic() > self._said.get(text, 0.0):
            self._said[text] = time.monotonic() + REPEAT_S
            console().print(f"  {text}", style="dim", markup=False, emoji=False, soft_wrap=True)

    def traffic(
        self,
        urls: Urls,
        openapi: OpenApi,
        locustfile: Locustfile,
        journeys: Journeys,
        generate: GenerateWrites,
        follow: FollowLinks,
    ) -> tuple[Traffic, list[Gap]]:
        """The load that the options describe, and what it leaves out."""
        # With any allowance the copy may reach production, and so would writes that nobody has seen.
        writes = not self.allowed if generate is None else generate
        follows = not self.allowed if follow is None else follow
        traffic, gaps = traffic_of(self.project, urls or (), openapi, locustfile, journeys or (), generate=writes)
        if generate is None and openapi and self.allowed:
            why = "with --allow, no writes are generated from the OpenAPI file unless --generate-writes asks for them"
            gaps.append(Gap("journeys", why, is_optional=True))
        return replace(traffic, follows_links=follows, generates=writes), gaps

    def copy(self, stop: StopRequest) -> AbstractContextManager[Sandbox]:
        return private_copy(self.project, self.allowed, self.say, stop)

    @contextmanager
    def _runner(self, directory: Path, timeout_s: float) -> Iterator[Runner]:
        refuse_if_locked()
        for left_out in self.left_out:
            self.say(left_out.why)
        with signals_interrupt(), self.copy(StopRequest()) as sandbox:
            yield Runner(sandbox, directory, timeout_s)

    @contextmanager
    def running(self, traffic: Traffic, directory: Path, timeout_s: float) -> Iterator[tuple[Runner, Discovery]]:
        """A copy that has been started and looked at."""
        with self._runner(directory, timeout_s) as runner:
            discovery = Discovery(runner)
            discovery.run(traffic)
            yield runner, discovery

    @contextmanager
    def environment(self, targets: Path, values: Sequence[str] = ()) -> Iterator[CopyEnvironment]:
        """A copy for game days with a target file. Raises :class:`InputError` if that file could miss it."""
        written = targets_on("copy", targets, values)
        load = written.load
        with tempfile.TemporaryDirectory() as scratch, self._runner(Path(scratch), TIMEOUT_S) as runner:
            if load is None or load.client:
                Discovery(runner).identify()
            elif load.urls:
                Discovery(runner).run(traffic_as_in(written, self.project))
            else:  # an application may listen long before it answers
                traffic, _ = self.traffic(None, None, None, None, generate=False, follow=False)
                Discovery(runner).run(traffic)
            yield CopyEnvironment(runner, targets)
