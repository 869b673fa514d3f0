"""Tries journeys on the private copy before the series: which prove themselves, and which links their writes use."""

from __future__ import annotations

import os
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from blackstart.errors import Deviation, InputError
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.gaps import Gap
from chaos.audit.model import Link, Traffic
from chaos.machines.docker.commands import begin_command
from chaos.machines.errors import RuntimeFailed
from loadgen.custom.recorder import Orders
from loadgen.journey import file
from loadgen.journey.proof import Unproven
from loadgen.journey.site import Failed
from loadgen.journey.trial import Trial

WRITES = 10
AFTERWARDS_S = 1.0
"""For work in the background."""


class Trials:
    def __init__(self, sandbox: Sandbox, orders: Orders) -> None:
        self._sandbox = sandbox
        self._orders = orders
        self._proven: list[Trial] = []

    def proven(self, traffic: Traffic, gaps: list[Gap]) -> Traffic:
        """The traffic without the generated journeys that do not prove themselves, which are added to ``gaps``.

        Raises :class:`Deviation` for one of the user's own.
        """
        kept = {}
        for name, text in traffic.journeys.items():
            self._sandbox.say(f"trying {name}")
            trial = Trial(name, file.parse(text, name, os.environ), self._orders)
            try:
                trial.prove(self._execute)
            except Unproven as why:
                problem = self._sandbox.project.redact(f"{name} does not prove itself: {why}")
                if name not in traffic.generated:
                    hint = "\n".join(f"setup: {failure}" for failure in trial.setup_failures)
                    raise Deviation(problem, hint=self._sandbox.project.redact(hint) or None) from None
                gaps.append(Gap(f"journey:{name}", f"the generated {problem}", is_optional=True))
                for path in traffic.generated[name]:
                    gaps.append(Gap(f"route:{path}", f"GET {path}: it has no example, and {name} does not work"))
                continue
            kept[name] = text
            self._proven.append(trial)
        return replace(traffic, journeys=kept, host=traffic.host if kept else "")

    def _execute(self, service: str, argv: Sequence[str], timeout_s: float) -> tuple[int, str]:
        containers = self._sandbox.containers()
        if service not in containers:
            raise InputError(f"a journey's setup names the service '{service}', which the project does not have")
        try:
            return begin_command(self._sandbox.api, containers[service][0]["Id"], argv).result(timeout_s)
        except RuntimeFailed as error:
            return 1, str(error)

    def links_of_writes(self) -> set[Link]:
        """The links that carry more packets while the journeys write than in as much time without."""
        if not self._proven:
            return set()
        began_s = time.monotonic()
        before = self._sandbox.requests()
        for trial in self._proven:
            for _ in range(WRITES):
                with suppress(Failed):
                    trial.visitor.write(trial.terms)
        time.sleep(AFTERWARDS_S)
        between = self._sandbox.requests()
        time.sleep(time.monotonic() - began_s)
        idle = self._sandbox.requests() - between
        return {link for link, packets in (between - before - idle).items() if packets >= WRITES / 2}
