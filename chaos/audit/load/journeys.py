"""Plays journeys on an audit's private copy outside a game day, to see which work and whether their writes last."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial

from msgspec import structs

from blackstart import Node
from blackstart.errors import Deviation, InputError
from chaos.audit.copy.container import Container
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.judging.errors import status_of
from chaos.audit.load.reach import Reach, Use
from chaos.audit.load.requesting import orders_for
from chaos.audit.model.layout import Traffic, role_of
from chaos.audit.planning.gaps import Gap
from loadgen.journey import file
from loadgen.journey.final_reads import Sightings
from loadgen.journey.proof import PROOF_TIMEOUT_S, Doubled, Unproven
from loadgen.journey.session import ONE_SESSION, SessionLost
from loadgen.journey.site import Failed
from loadgen.journey.trial import Trial
from loadgen.journey.verification import Verification
from loadgen.journey.visitor import ValueLog
from loadgen.recorder import Orders
from loadgen.workloads.journey import Written
from reports.rundir.clock import boot_s

WRITES = 10
POLL_S = 0.25
ADDRESSES_HOLD_S = 0.2
"""No container is replaced, and serves again, in less."""
AFTERWARDS_S = 1.0
"""For work in the background."""
EMPTY = (
    "The copy has empty volumes. Let the journey's 'setup' create the account, and whatever the write belongs to, such "
    "as a project; a request of the setup may have 'signed-in: true'."
)


class DoublesWrites(Deviation):
    """Raised if a journey that is tried without any fault finds one of its writes twice."""


class Trials:
    """Writes and reads back values with the journeys on an audit's private copy, outside a game day.

    ``timeout_s`` is the audit's.
    """

    def __init__(self, sandbox: Sandbox, traffic: Traffic, timeout_s: float) -> None:
        self._sandbox = sandbox
        self._traffic = traffic
        self._timeout_s = max(timeout_s, PROOF_TIMEOUT_S)
        self.journeys: list[Trial] = []
        """Those that have proved themselves."""
        self._aim: tuple[Node, int] | None = None
        self._latest: tuple[float, Orders | None] = 0.0, None
        self._written: list[tuple[Trial, Written]] = []

    def _orders(self) -> Orders:
        """Asked for several times in each request. New containers have new addresses."""
        looked_s, orders = self._latest
        if orders is None or boot_s() >= looked_s + ADDRESSES_HOLD_S:
            looked_s = boot_s()
            orders = structs.replace(orders_for(self._sandbox, self._traffic), timeout_s=self._timeout_s)
            self._latest = looked_s, orders
        if self._aim is None:
            return orders
        node, port = self._aim
        return structs.replace(orders, nodes=[node], ports=dict.fromkeys(orders.ports, f"{node.role}:{port}"))

    @contextmanager
    def aimed_at(self, container: Container, port: int) -> Iterator[None]:
        """Within the block, all requests go to one container, past any balancer."""
        self._aim = Node(container.service, container.address, "", role_of(container.service)), port
        try:
            yield
        finally:
            self._aim = None

    def all_work(self) -> bool:
        """Whether each journey can write, and read without an error."""
        try:
            for trial in self.journeys:
                trial.visitor.read(trial.visitor.write(trial.terms))
        except Failed:
            return False
        return True

    def proven(self, traffic: Traffic, gaps: list[Gap]) -> Traffic:
        """The traffic without the generated journeys that do not prove themselves, which are added to ``gaps``.

        Raises :class:`Deviation` for one of the user's own.
        """
        kept = {}
        for name, text in traffic.journeys.items():
            trial = Trial(name, file.parse(text, name, os.environ), self._sandbox.transport.site(self._orders))
            try:
                self._prove(trial, traffic)
            except Doubled as why:
                raise DoublesWrites(str(why)) from None
            except Unproven as why:
                problem = self._sandbox.project.redact(f"{name} does not prove itself at {traffic.host}: {why}")
                if name not in traffic.generated:
                    hint = "\n".join(f"setup: {failure}" for failure in trial.setup_failures)
                    if not hint and _lacks_an_account(why):
                        hint = EMPTY
                    raise Deviation(problem, hint=self._sandbox.project.redact(hint) or None) from None
                gaps.append(Gap(f"journey:{name}", f"the generated {problem}", is_optional=True))
                for path in traffic.generated[name]:
                    gaps.append(Gap(f"route:{path}", f"GET {path}: it has no example, and {name} does not work"))
                continue
            if trial.has_one_session:
                gaps.append(Gap(f"sessions:{name}", f"{name}: {ONE_SESSION}", is_optional=True))
            kept[name] = text
            self.journeys.append(trial)
        self._sandbox.is_set_up |= bool(kept)
        return replace(traffic, journeys=kept, host=traffic.host if kept else "")

    def _prove(self, trial: Trial, traffic: Traffic) -> None:
        """A setup's commands may take long, as when they boot a framework, so they are run again only if needed."""
        if self._sandbox.is_set_up and trial.has_commands:
            try:
                trial.prove(None)
            except Doubled:
                raise
            except Unproven:
                trial.setup_failures.clear()
            else:
                return
        trial.prove(partial(self._execute, traffic))

    def signed_in(self, traffic: Traffic, urls: Collection[str]) -> Traffic:
        """The traffic with those of some URLs that work in a journey's session. That journey becomes its first."""
        paths = [url.removeprefix(traffic.host) for url in urls if url.startswith(f"{traffic.host}/")]
        working = {trial.terms.source: [path for path in paths if _gets(trial, path)] for trial in self.journeys}
        if not any(working.values()):
            return traffic
        best = max(working, key=lambda source: len(working[source]))
        journeys = {best: traffic.journeys[best], **traffic.journeys}
        return replace(traffic, journeys=journeys, signed_in=tuple(working[best]))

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

        return reach.of(write_only, WRITES, AFTERWARDS_S)._replace(took_s=reach.of(self.write).took_s)

    def use_of_page(self, reach: Reach, source: str, path: str) -> Use:
        trial = next(trial for trial in self.journeys if trial.terms.source == source)
        return reach.of(partial(_gets, trial, path))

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

    def lost_despite_errors(self, patience_s: float) -> int:
        """How many of them are missing or stay refused, while new writes can be read."""
        writes = [written for _, written in self._written]
        sightings = self.sightings_of(writes, patience_s, self._sandbox.say)
        return sum(sightings[written.value] is False for written in writes)

    def sightings_of(self, writes: Sequence[Written], patience_s: float, say: Callable[[str], None]) -> Sightings:
        """Read writes as at the end of a game day."""
        by_source = {trial.terms.source: trial for trial in self.journeys}
        verification = Verification(lambda source, log: by_source[source].new_visitor(log), 0.0, patience_s, say)
        return verification.sightings_of(writes, ValueLog(None))

    def _missing(self) -> list[tuple[Trial, Written]]:
        return [(trial, written) for trial, written in self._written if not trial.visitor.read(written)]


def _gets(trial: Trial, path: str) -> bool:
    try:
        trial.get(path)
    except Failed:
        return False
    return True


def _lacks_an_account(why: Unproven) -> bool:
    """Whether a proof has failed as it does without the user, or without what the write belongs to."""
    return isinstance(why.__cause__, SessionLost) or status_of(why.request_error) in (401, 403, 404)
