"""Plays journeys on the private copy outside a game day: which prove themselves, and what becomes of their writes."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial

from blackstart.errors import Deviation, InputError
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.gaps import Gap
from chaos.audit.load.reach import Reach, Use
from chaos.audit.model import Traffic
from loadgen.custom.recorder import Orders
from loadgen.journey import file
from loadgen.journey.proof import Doubled, Unproven
from loadgen.journey.site import Failed
from loadgen.journey.trial import Trial
from loadgen.workloads.journey import Written
from reports.rundir.clock import boot_s

WRITES = 10
POLL_S = 0.25
AFTERWARDS_S = 1.0
"""For work in the background."""


class DoublesWrites(Deviation):
    """The proof of a journey has found one of its writes twice."""


class Trials:
    """The journeys on one copy. ``orders`` is asked for each request, because new containers have new addresses."""

    def __init__(self, sandbox: Sandbox, orders: Callable[[], Orders]) -> None:
        self._sandbox = sandbox
        self._orders = orders
        self.journeys: list[Trial] = []
        """Those that have proved themselves."""
        self._written: list[tuple[Trial, Written]] = []

    def proven(self, traffic: Traffic, gaps: list[Gap]) -> Traffic:
        """The traffic without the generated journeys that do not prove themselves, which are added to ``gaps``.

        Raises :class:`Deviation` for one of the user's own.
        """
        kept = {}
        for name, text in traffic.journeys.items():
            self._sandbox.say(f"trying {name}")
            trial = Trial(name, file.parse(text, name, os.environ), self._orders)
            try:
                trial.prove(partial(self._execute, traffic))
            except Doubled as why:
                raise DoublesWrites(str(why)) from None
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
            self.journeys.append(trial)
        return replace(traffic, journeys=kept, host=traffic.host if kept else "")

    def _execute(self, traffic: Traffic, service: str, argv: Sequence[str], timeout_s: float) -> tuple[int, str]:
        service = traffic.services_by_role.get(service.lower(), service)
        if service not in self._sandbox.containers():
            raise InputError(f"a journey's setup names the service '{service}', which the project does not have")
        return self._sandbox.execute(service, argv, timeout_s)

    def write(self) -> None:
        """Write once with each journey, and read that back as the load does."""
        for trial in self.journeys:
            with suppress(Failed):
                written = trial.visitor.write(trial.terms)
                self._written.append((trial, written))
                trial.visitor.read(written)

    def use(self, reach: Reach) -> Use:
        """The links that a write uses, and the time of a write with its read."""

        def write_only() -> None:
            for trial in self.journeys:
                with suppress(Failed):
                    trial.visitor.write(trial.terms)

        return Use(reach.of(write_only, WRITES, AFTERWARDS_S).links, reach.of(self.write).took_s)

    def await_writes(self) -> int:
        """Wait until those of :meth:`write` can be read, and forget those that never can. Returns how many are left."""
        while (missing := self._missing()) and boot_s() < max(written.due_s for _, written in missing):
            self._sandbox.sleep(POLL_S)
        self._written = [entry for entry in self._written if entry not in missing]
        return len(self._written)

    def forget_writes(self) -> None:
        self._written.clear()

    def lost(self) -> int:
        """How many of those writes cannot be found any more. Raises :class:`Failed`."""
        return len(self._missing())

    def _missing(self) -> list[tuple[Trial, Written]]:
        return [(trial, written) for trial, written in self._written if not trial.visitor.read(written)]
