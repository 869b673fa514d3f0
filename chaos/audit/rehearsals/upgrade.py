"""The action ``upgrade``: from an older release to the working tree and back, in the stages of a deployment.

Stopping one release and starting the other would hide what breaks in between. So the stores are replaced first, then
the jobs run while the old release serves, then one replica of a service is replaced, and then the rest.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from graphlib import TopologicalSorter
from typing import TypeVar

from blackstart.errors import Deviation
from chaos.audit.copy.older import have_same_files
from chaos.audit.copy.project import dependencies, replicas
from chaos.audit.copy.release import Release
from chaos.audit.docker.sandbox import Sandbox, each_container
from chaos.audit.load.journeys import Trials
from chaos.audit.model.layout import Layout, Traffic
from chaos.audit.rehearsals.rehearsal import Refuted, Rehearsal
from chaos.machines.docker.sharing import Inspected
from loadgen.journey.verification import NotRestarted
from loadgen.workloads.journey import Written
from reports.phrases import counted, listed
from reports.rehearsals import STOP

T = TypeVar("T")
STAGE_S = 2.0
"""How long the load writes to the new release alone, at least."""


def changed_services(older: Release, newer: Release) -> dict[str, str]:
    """The services in which two releases differ, each with how."""
    names = dict.fromkeys([*older.project.services, *newer.project.services])
    return {name: difference for name in names if (difference := _difference(name, older, newer))}


def _difference(name: str, older: Release, newer: Release) -> str:
    if name not in older.project.services:
        return "added"
    if name not in newer.project.services:
        return "removed"
    if older.images.get(name) != newer.images.get(name):
        return "another image"
    if older.settings_of(name) != newer.settings_of(name):
        return "other settings"
    sources = zip(older.sources_of(name), newer.sources_of(name), strict=True)
    return "" if all(have_same_files(*pair) for pair in sources) else "other files"


class Upgrade(Rehearsal):
    """The rehearsal of an upgrade from an older release to the working tree, and back.

    ``layout`` is that of the older release, which the copy runs, and ``newer`` that of the working tree.
    """

    def __init__(self, sandbox: Sandbox, layout: Layout, traffic: Traffic, timeout_s: float, newer: Layout) -> None:
        super().__init__(sandbox, layout, traffic, timeout_s)
        assert sandbox.older is not None
        self._old, self._new = (sandbox.older, layout), (sandbox.newer, newer)
        self._changed = changed_services(sandbox.older, sandbox.newer)
        self._stopped: dict[str, bool] = {}
        """By service, whether it had to be killed."""
        self._trials: Trials
        self._outdated: dict[str, list[Inspected]] = {}
        """The containers of the release that is being left."""

    def _rehearse(self) -> None:
        self._trials = self._set_up_journeys()
        try:
            old_writes = self._write_and_read()
        except Refuted as error:
            raise Deviation(f"before the upgrade, {error}") from None
        answering = [name for name in self._changed if self._can_be_asked_directly(name)]
        self._event("injecting")
        self._event("injected", f"{listed(list(self._changed))} will be replaced")
        new_writes = self._go_forward(old_writes, answering)
        self._event("healing")
        self._go_back(new_writes)
        self._event("healed")
        self._event("confirmed", f"{listed(list(self._changed))} went to the new release and back")
        for name, was_killed in self._stopped.items():
            if was_killed:
                self._refuted(f"{STOP}:{name}", Refuted(f"{name} did not end at its stop signal, and was killed"))
            else:
                self._held(f"{STOP}:{name}", f"{name} ended at its stop signal")

    # The two directions.

    def _go_forward(self, old_writes: Sequence[Written], answering: Collection[str]) -> list[Written]:
        """Returns the writes of the new release; none if it does not work."""
        try:
            if self._replace_stores_and_run_jobs(*self._new):
                self._judge("upgrade:old-on-new-schema", "with the old release on the new schema", self._works)
            self._replace_one_replica_of_each(answering)
            self._replace_the_rest()
            new_writes = self._despite_old_connections(self._write_and_read)
        except Refuted as error:
            self._refuted("upgrade:new-release", error)
            return []
        changes = listed([f"{name} ({difference})" for name, difference in self._changed.items()])
        works = f"the new release, which differs in {changes}, has started on the old data and takes writes"
        self._held("upgrade:new-release", works, len(new_writes))
        self._judge_data("upgrade:old-data", "the new release", old_writes)
        self._sandbox.sleep(STAGE_S)
        return new_writes

    def _go_back(self, new_writes: Sequence[Written]) -> None:
        self._note("rolling back")
        try:
            self._replace_stores_and_run_jobs(*self._old)
            self._replace_the_rest()
            writes = self._despite_old_connections(self._write_and_read)
        except Refuted as error:
            self._refuted("upgrade:rollback", error)
            self.has_given_up = True
            return
        if not new_writes:  # the data may never have been changed
            self._undecided("upgrade:rollback", "the new release has written nothing, so the rollback proves little")
            return
        self._held("upgrade:rollback", "the rollback has started, and takes writes", len(writes))
        self._judge_data("upgrade:rollback-data", "the rollback", new_writes)

    # The stages. Each raises Refuted.

    def _replace_stores_and_run_jobs(self, release: Release, layout: Layout) -> bool:
        """Begin to go to a release. Returns whether that may have changed the schema."""
        self._outdated = {name: found for name, found in self._sandbox.containers().items() if name in self._changed}
        self._sandbox.use(release)
        self._layout = layout
        stores = [name for name in self._in_order(self._changed) if layout.store_of(name)]
        jobs = self._in_order(release.project.services.keys() - layout.services.keys())
        for name in stores:
            self._replace(name, self._outdated.pop(name, []))
        for name in jobs:
            self._outdated.pop(name, None)
            self._replace(name, self._sandbox.containers().get(name, []))
            self._await_job(name)
        is_still_served = any(name in layout.services for name in self._outdated)
        return bool(stores or jobs) and is_still_served

    def _await_job(self, name: str) -> None:
        while (state := self._sandbox.containers()[name][0]["State"])["Running"]:
            self._sandbox.sleep(0.25)
        if state["ExitCode"]:
            raise Refuted(f"the job {name} has ended with {state['ExitCode']}", name)

    def _replace_one_replica_of_each(self, answering: Collection[str]) -> None:
        mixed = []
        for name in self._in_order(self._outdated):
            has_replicas = len(self._outdated[name]) > 1 and replicas(self._sandbox.project.services[name]) > 1
            if has_replicas and self._sandbox.storage.mounts_by_replica(name):
                # Compose would give the new replica the first one's.
                self._undecided(
                    "upgrade:side-by-side", f"each replica of {name} has its own volume, so all are replaced"
                )
            elif has_replicas:
                self._replace(name, [self._outdated[name].pop(0)])
                mixed.append(name)
        if not mixed:
            return
        if hidden := [name for name in mixed if name not in answering]:
            self._note(
                f"the replicas of {listed(hidden)} cannot be asked directly, so a balancer may hide a broken one"
            )
        direct = [name for name in mixed if name in answering]
        self._judge("upgrade:side-by-side", f"with both releases of {listed(mixed)}", lambda: self._agree(direct))

    def _replace_the_rest(self) -> None:
        services = self._sandbox.project.services
        for name in self._outdated.keys() - services.keys():
            self._remove(name, self._outdated[name])
        for name in self._in_order(set(self._changed) & self._layout.services.keys()):
            if name in self._outdated or name not in self._sandbox.containers():
                self._replace(name, self._outdated.get(name, []))

    def _replace(self, name: str, containers: Sequence[Inspected]) -> None:
        self._note(f"replacing {name}")
        self._remove(name, containers)
        self._start([name])

    def _remove(self, name: str, containers: Sequence[Inspected]) -> None:
        present = {container["Id"]: container for _, container in each_container(self._sandbox.containers())}
        current = [present[container["Id"]] for container in containers]
        if running := [(name, container) for container in current if container["State"]["Running"]]:
            was_killed = name in self._sandbox.stop_containers(running)
            self._stopped[name] = self._stopped.get(name, False) or was_killed
        self._sandbox.remove_containers(current)

    def _in_order(self, names: Collection[str]) -> list[str]:
        """Those that the present release has, each after what it depends on."""
        services = self._sandbox.project.services
        order = TopologicalSorter({name: dependencies(service) for name, service in services.items()}).static_order()
        return [name for name in order if name in names and name in services]

    # The claims.

    def _judge(self, claim: str, when: str, attempt: Callable[[], int]) -> None:
        """``attempt`` returns how many writes it has checked."""
        try:
            count = self._despite_old_connections(attempt)
        except Refuted as error:
            self._refuted(claim, error)
        else:
            self._held(claim, f"{when}, {counted(count, 'write was', 'writes were')} made and read", count)

    def _judge_data(self, claim: str, reader: str, writes: Sequence[Written]) -> None:
        try:
            self._require_shown(self._trials, writes)
        except Refuted as error:
            if mounts := list(self._code_that_is_written_to()):
                why = f"{error}, but each release has its own {listed(mounts)}: keep data apart from the code"
                self._undecided(claim, why)
            else:
                self._refuted(claim, error)
        else:
            self._held(claim, f"{reader} reads what the other release wrote", len(writes))

    def _code_that_is_written_to(self) -> Iterator[str]:
        (older, _), (newer, _) = self._old, self._new
        for volume, source in older.storage.disks.items():
            if source and volume not in newer.storage.disks:
                yield from older.storage.places_of(volume)

    def _write_and_read(self) -> list[Written]:
        writes = self._write(self._trials)
        self._require_shown(self._trials, writes)
        return writes

    def _works(self) -> int:
        return len(self._write_and_read())

    def _agree(self, services: Collection[str]) -> int:
        """Write through each replica of these services, and read all that through each."""
        if not services:
            return self._works()
        everyone = [entry for entry in each_container(self._sandbox.running()) if entry[0] in services]
        writes: list[Written] = []
        for name, container in everyone:
            with self._trials.aimed_at(name, container, self._layout.services[name].port):
                writes += self._write(self._trials)
        for name, container in everyone:
            with self._trials.aimed_at(name, container, self._layout.services[name].port):
                self._require_shown(self._trials, writes)
        return len(writes)

    def _can_be_asked_directly(self, name: str) -> bool:
        """Whether the journeys work on a replica of a service without what stands before it."""
        service = self._layout.services.get(name)
        if service is None or service.replicas < 2 or not service.port or service.store is not None:
            return False
        with self._trials.aimed_at(name, self._sandbox.running()[name][0], service.port):
            return self._trials.all_work()

    def _despite_old_connections(self, attempt: Callable[[], T]) -> T:
        """A caller that never reconnects is a flaw of its own, which other experiments find."""
        with suppress(Refuted):
            return attempt()
        callers = [name for name in self._sandbox.running() if self._layout.store_of(name) is None]
        self._note(f"restarting {listed(callers)}, in case old connections are the cause")
        with suppress(NotRestarted):
            self._restarts.restart([[name for name in callers if name in self._layout.services]])
        return attempt()
