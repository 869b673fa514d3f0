"""The action ``upgrade``: from an older release to the working tree and back, in the stages of a deployment.

Stopping one release and starting the other would hide what breaks in between. So the stores are replaced first, then
the jobs run while the old release serves, then one replica of a service is replaced, and then the rest.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from graphlib import TopologicalSorter

from blackstart._shared.phrases import counted, listed, span
from blackstart.errors import Deviation
from chaos.audit.copy.container import Container
from chaos.audit.copy.labels import start_timeout_s
from chaos.audit.copy.older import have_same_files
from chaos.audit.copy.project import declared_links, dependencies, replicas
from chaos.audit.copy.release import Release
from chaos.audit.copy.startup import POLL_S
from chaos.audit.load.journeys import Trials
from chaos.audit.model.layout import Layout, Link
from chaos.audit.rehearsals.rehearsal import Refuted, Rehearsal, Setting
from chaos.audit.rehearsals.stages import StageEnd
from chaos.audit.restarts import Restarts
from loadgen.journey.verification import NotRestarted
from loadgen.workloads.journey import Written
from reports.judges.words.rehearsals import STOP
from reports.rundir import CheckResult

RECONNECT = "upgrade:reconnect"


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


def links_with_old_connections(
    links: Collection[Link], replaced: Sequence[str], services: Collection[str]
) -> set[Link]:
    """The links between running services whose caller has outlasted what it calls. ``replaced`` is in order."""
    stale = set()
    for caller, name in links:
        if caller in services and name in services and name in replaced:
            later = replaced[replaced.index(name) + 1 :]
            if caller not in later:
                stale.add((caller, name))
    return stale


class Upgrade(Rehearsal):
    """The rehearsal of an upgrade from an older release to the working tree, and back.

    The setting has the layout of the older release, which the copy runs, and ``newer`` is that of the working tree.
    """

    def __init__(self, setting: Setting, newer: Layout) -> None:
        super().__init__(setting)
        sandbox = setting.sandbox
        assert sandbox.older is not None
        self._old, self._new = (sandbox.older, setting.layout), (sandbox.newer, newer)
        self._changed = changed_services(sandbox.older, sandbox.newer)
        self._stopped: dict[str, bool] = {}
        """By service, whether it had to be killed."""
        self._trials: Trials
        self._outdated: dict[str, list[Container]] = {}
        """The containers of the release that is being left."""
        self._replaced_s: dict[str, float] = {}
        """The services that were replaced since a stage was last judged, in that order, and when that began."""
        self._downtimes: list[str] = []
        """Those that no claim has reported yet."""
        self._failure_on_new_stores: CheckResult | None = None
        """That of the old release, before any job had run."""

    def _rehearse(self) -> None:
        self._trials = self._set_up_journeys()
        try:
            old_writes = self._write_and_read()
        except Refuted as error:
            raise Deviation(f"before the upgrade, {error}") from None
        answering = [name for name in self._changed if self._can_be_asked_directly(name)]
        self._begin(f"{listed(list(self._changed))} will be replaced")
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
            self._turn_to(*self._new)
            self._migrate_under_the_old_release()
            self._replace_one_replica_of_each(answering)
            self._replace_the_rest()
            end = self._settle(self._layout)
            new_writes = self._write_and_read()
        except Refuted as error:
            if self._failure_on_new_stores is not None:  # a store with which neither release works is one cause
                self.checks.remove(self._failure_on_new_stores)
            self._refuted("upgrade:new-release", error)
            return []
        changes = listed([f"{name} ({difference})" for name, difference in self._changed.items()])
        works = f"the new release, which differs in {changes}, has started on the old data and takes writes"
        self._held_unless_in_doubt("upgrade:new-release", end, self._with_downtimes(works), len(new_writes))
        self._judge_data("upgrade:old-data", "the new release", old_writes)
        return new_writes

    def _go_back(self, new_writes: Sequence[Written]) -> None:
        self._note("rolling back")
        try:
            self._deploy(*self._old)
            end = self._settle(self._layout)
            writes = self._write_and_read()
        except Refuted as error:
            self._refuted("upgrade:rollback", error)
            self.has_given_up = True
            if new_writes:
                self._return_for_the_final_reads()
            return
        if not new_writes:  # the data may never have been changed
            self._undecided("upgrade:rollback", "the new release has written nothing, so the rollback proves little")
            return
        works = self._with_downtimes("after the rollback, the old release takes writes")
        self._held_unless_in_doubt("upgrade:rollback", end, works, len(writes))
        self._judge_data("upgrade:rollback-data", "the rollback", new_writes)

    def _return_for_the_final_reads(self) -> None:
        """Many projects promise no rollback, and still want to know whether their upgrade has kept every write."""
        self._note("going to the new release again, to read the writes")
        with suppress(Refuted):  # the final reads then fail, and leave that open
            self._deploy(*self._new)

    # The stages. Each raises Refuted.

    def _deploy(self, release: Release, layout: Layout) -> None:
        """All stages in a row, without judging them."""
        self._turn_to(release, layout)
        self._replace_stores()
        self._run_jobs()
        self._replace_the_rest()

    def _turn_to(self, release: Release, layout: Layout) -> None:
        self._outdated = {name: found for name, found in self._sandbox.containers().items() if name in self._changed}
        self._sandbox.use(release)
        self._layout = layout

    def _migrate_under_the_old_release(self) -> None:
        """The stores are judged before the jobs run, or a caller that never reconnects would pass for a flaw of the
        migration. And its restart would mend what the migration has broken."""
        _, old_layout = self._old
        stores = self._replace_stores()
        if not any(name in self._layout.services for name in self._outdated):
            self._run_jobs()  # no service of the old release is left to be judged
            return
        claim, end = "upgrade:old-on-new-schema", StageEnd()
        try:
            if stores:
                end = self._settle(old_layout)
        except Refuted as error:
            self._failure_on_new_stores = self._refutation(claim, error)
            self.checks.append(self._failure_on_new_stores)
            self._run_jobs()
            return
        if self._run_jobs():
            self._judge(claim, "with the old release on the new schema", lambda: self._settle(old_layout), self._works)
        elif stores:
            self._judge(claim, "with the old release on the new schema", lambda: end, self._works)

    def _replace_stores(self) -> list[str]:
        stores = [name for name in self._in_order(self._changed) if self._layout.store_of(name)]
        for name in stores:
            self._replace(name, self._outdated.pop(name, []))
        return stores

    def _run_jobs(self) -> list[str]:
        jobs = self._in_order(self._sandbox.project.services.keys() - self._lasting_services())
        for name in jobs:
            self._outdated.pop(name, None)
            self._start_added(dependencies(self._sandbox.project.services[name]))
            self._replace(name, self._sandbox.containers().get(name, []))
            self._await_job(name)
        return jobs

    def _lasting_services(self) -> set[str]:
        return {*self._layout.services, *self._layout.sidecars_of(self._layout.services)}

    def _await_job(self, name: str) -> None:
        timeout_s = start_timeout_s(self._sandbox.project, name)
        for _ in self._sandbox.attempts(timeout_s, POLL_S):
            container = self._sandbox.containers()[name][0]
            if not container.is_running:
                break
        else:
            raise Refuted(f"the job {name} has not ended within {span(timeout_s)}", name)
        if container.exit_code:
            raise Refuted(f"the job {name} has ended with {container.exit_code}", name)

    def _start_added(self, names: Collection[str]) -> None:
        """Start those of some services that only the present release has, unless they need one that is outdated."""
        for name in self._in_order(self._layout.services.keys() & set(names)):
            up_to_date = self._sandbox.containers().keys() - self._outdated.keys()
            is_added = name not in self._sandbox.containers()
            if is_added and dependencies(self._sandbox.project.services[name]).keys() <= up_to_date:
                self._replace(name, [])

    def _replace_one_replica_of_each(self, answering: Collection[str]) -> None:
        mixed = []
        for name in self._in_order(self._outdated):
            outdated, wanted = self._outdated[name], replicas(self._sandbox.project.services[name])
            has_replicas = len(outdated) > 1 and wanted > 1
            if has_replicas and self._sandbox.storage.mounts_by_replica(name):
                # Compose would give the new replica the first one's.
                self._undecided(
                    "upgrade:side-by-side", f"each replica of {name} has its own volume, so all are replaced"
                )
            elif has_replicas:
                self._start_added(self._changed)
                # With fewer replicas than before, a new one has room only once the surplus is gone too.
                leaving = max(1, len(outdated) - wanted + 1)
                self._outdated[name] = outdated[leaving:]
                self._replace(name, outdated[:leaving])
                mixed.append(name)
        if not mixed:
            return
        direct = [name for name in mixed if name in answering]
        _, old_layout = self._old
        # Nothing stands before a worker, which has no port.
        hidden = [name for name, old in old_layout.services.items() if old.port and name in {*mixed} - {*direct}]

        def settle() -> StageEnd:
            end = self._settle(old_layout)
            if end.doubt or not hidden:
                return end
            why = f"the journeys do not work on a replica of {listed(hidden)} by itself"
            return end._replace(doubt=f"{why}, so a balancer may hide a broken one")

        when = f"with both releases of {listed(mixed)}"
        self._judge("upgrade:side-by-side", when, settle, lambda: self._agree(direct))

    def _replace_the_rest(self) -> None:
        services = self._sandbox.project.services
        for name in self._outdated.keys() - services.keys():
            self._remove(name, self._outdated[name])
        for name in self._in_order(self._lasting_services() & self._changed.keys()):
            if name in self._outdated or name not in self._sandbox.containers():
                self._replace(name, self._outdated.get(name, []))

    def _replace(self, name: str, containers: Sequence[Container]) -> None:
        self._note(f"replacing {name}")
        self._replaced_s.pop(name, None)
        self._replaced_s[name] = self._stages.now_s()
        self._remove(name, containers)
        self._start([name])

    def _remove(self, name: str, containers: Sequence[Container]) -> None:
        ids = {container.id for container in containers}
        current = [container for container in self._sandbox.containers_of([name]) if container.id in ids]
        sidecars = self._sandbox.sidecars_of(current)
        if any(container.is_running for container in current):
            was_killed = name in self._sandbox.stop_containers(current)
            self._stopped[name] = self._stopped.get(name, False) or was_killed
        self._sandbox.remove_containers([*sidecars, *current])

    def _in_order(self, names: Collection[str]) -> list[str]:
        """Those that the present release has, each after what it depends on."""
        services = self._sandbox.project.services
        order = TopologicalSorter({name: dependencies(service) for name, service in services.items()}).static_order()
        return [name for name in order if name in names and name in services]

    # The claims.

    def _settle(self, layout: Layout) -> StageEnd:
        """Judge a stage by the running load, and by the services and workers of a layout. Raises :class:`Refuted`."""
        replaced_s, self._replaced_s = self._replaced_s, {}
        try:
            end = self._require_recovery(layout)
        except Refuted as error:
            return self._settle_after_a_restart(layout, list(replaced_s), error)
        if replaced_s and (downtime := self._stages.downtime_since(min(replaced_s.values()))):
            self._downtimes.append(f"replacing {listed(list(replaced_s))} meant {downtime}")
        return end

    def _settle_after_a_restart(self, layout: Layout, replaced: Sequence[str], failure: Refuted) -> StageEnd:
        """If restarting the callers of what was replaced mends a failure, that is a finding of its own, and the other
        claims can still be judged. Otherwise the failure is raised."""
        links = {*layout.links, *declared_links(self._sandbox.project)}
        stale = links_with_old_connections(links, replaced, layout.services)
        if not stale:
            raise failure
        callers = sorted({caller for caller, _ in stale})
        called = listed(sorted({name for _, name in stale}))
        self._note(f"{failure}; restarting {listed(callers)}, in case old connections are the cause")
        why = f"after {called} was replaced, {failure}, and only a restart of {listed(callers)} mends that"
        finding = self._refutation(RECONNECT, Refuted(why, callers[0]))  # with the log from before the restart
        try:
            Restarts(self._sandbox, layout, self._recovery_s).restart([callers])
            end = self._require_recovery(layout)
        except (NotRestarted, Refuted):
            raise failure from None
        if all(check.name != RECONNECT for check in self.checks):
            self.checks.append(finding)
        return end

    def _with_downtimes(self, clause: str) -> str:
        clauses, self._downtimes = [clause, *self._downtimes], []
        return "; ".join(clauses)

    def _judge(self, claim: str, when: str, settle: Callable[[], StageEnd], attempt: Callable[[], int]) -> None:
        """``attempt`` returns how many writes it has checked."""
        try:
            end = settle()
            count = attempt()
        except Refuted as error:
            self._refuted(claim, error)
            return
        why = f"{when}, the load recovered, and {counted(count, 'write was', 'writes were')} made and read"
        self._held_unless_in_doubt(claim, end, self._with_downtimes(why), count)

    def _judge_data(self, claim: str, reader: str, writes: Sequence[Written]) -> None:
        try:
            self._require_shown(self._trials, writes, were_done=True)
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
        everyone = self._sandbox.containers_of(services)
        writes: list[Written] = []
        for container in everyone:
            with self._trials.aimed_at(container, self._layout.services[container.service].port):
                writes += self._write(self._trials)
        for container in everyone:
            with self._trials.aimed_at(container, self._layout.services[container.service].port):
                self._require_shown(self._trials, writes)
        return len(writes)

    def _can_be_asked_directly(self, name: str) -> bool:
        """Whether the journeys work on a replica of a service without what stands before it."""
        service = self._layout.services.get(name)
        if service is None or service.replicas < 2 or not service.port or service.store is not None:
            return False
        with self._trials.aimed_at(self._sandbox.running()[name][0], service.port):
            return self._trials.all_work()
