"""The gaps of an audit: what its experiments cannot test, as far as discovery and the time budget show it. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from blackstart._shared.phrases import counted, shortened
from blackstart.excuses import Excuse, Excused
from chaos.audit.model.layout import Layout, Link, Store
from chaos.audit.planning.series import RECREATE, RESTORE_EXPERIMENT, Experiment
from reports.judges.audit import Untested, as_label

NAMED_MAX = 30
NEEDS_A_LOGIN = ("HTTP 401", "HTTP 403")
STACK_FRAME = re.compile(r'^\s+(File ".+", line \d+|at .+:\d+)', re.MULTILINE)
"""Of Python, Node.js or Java. Some programs, such as Celery's worker, crash with the exit code 0."""


class Gap(NamedTuple):
    """Something that an audit was meant to test and cannot, with the reason."""

    what: str
    fact: str
    experiments: Sequence[Experiment] = ()
    """Those that would test it; none if all would."""
    excuse: Excused | None = None
    """Why it needs no test."""
    is_optional: bool = False
    """Whether it is something that the audit has tried by itself, and that the user has not asked for."""
    response: str = ""
    """The error status of a route that fails without a fault."""
    advice: str = ""
    """What to add to the load."""

    @property
    def why(self) -> str:
        return f"{self.fact}; {self.advice}" if self.advice else self.fact

    def as_untested(self, only: Sequence[str]) -> Untested:
        """It keeps the audit from passing, unless it is excused or ``--only`` leaves out its experiments."""
        label = as_label(f"untested:{self.what}")
        if self.excuse is not None:
            return Untested(label, self.why, excused=(self.excuse,))
        if self.is_optional:
            return Untested(label, self.why)
        if not only or not self.experiments:
            return Untested(label, self.why, blocks=True)
        wanted = any(experiment.matches(pattern) for experiment in self.experiments for pattern in only)
        return Untested(label, self.why, blocks=wanted)


def of_route(route: str, url: str, error: str) -> Gap:
    fact, response = f"GET {url} fails without any fault ({error})", error if error.startswith("HTTP ") else ""
    return Gap(f"route:{route.removeprefix('GET ')}", fact, response=response, advice=_advice_for_routes(error))


def _advice_for_routes(error: str) -> str:
    if error in NEEDS_A_LOGIN:
        return "it needs a --journey whose login or token it accepts, or a --locustfile"
    return "name routes that work with --url"


def by_cause(gaps: Sequence[Gap], accepted: Collection[str]) -> list[Gap]:
    """The gaps, with one for all routes that get the same error status. A route that is accepted keeps its own."""
    groups: dict[str | int, list[Gap]] = {}
    for number, gap in enumerate(gaps):
        has_its_own = not gap.response or gap.as_untested(()).id in accepted
        groups.setdefault(number if has_its_own else gap.response, []).append(gap)
    return [group[0] if len(group) == 1 else _of_routes(group) for group in groups.values()]


def _of_routes(group: Sequence[Gap]) -> Gap:
    first, *others = group
    paths = shortened([gap.what.removeprefix("route:") for gap in others])
    verb = "does" if len(others) == 1 else "do"
    return Gap(f"routes:{first.response}", f"{first.fact}, as {verb} {paths}", advice=first.advice)


def _on_data(name: str) -> list[Experiment]:
    return [Experiment("power-off", name, writes=True), Experiment("disk-full", name, writes=True)]


def _on_process(name: str) -> list[Experiment]:
    return [Experiment("crash", name), Experiment("pause", name), Experiment("restart", name)]


def of_writes(name: str, store: Store, *, is_pooler: bool) -> Gap:
    """The gap of a store whose lost writes cannot be counted."""
    why, advice = store.why_no_client, "give a --journey that writes to it"
    if not store.data:
        advice = ""
        why = "disk faults need its data on a volume that no other container uses, with no mount below it"
        if store.why_no_client:  # then it may only be unknown where the data is
            why = f"{store.why_no_client}, and {why}"
    gap = Gap(f"writes:{name}", f"lost writes of {name} are not counted: {why}", _on_data(name), advice=advice)
    if not store.keeps_data:
        return gap._replace(excuse=Excuse.CACHE.of(f"lost writes of {name} are not counted"))
    if is_pooler:
        return gap._replace(excuse=Excuse.POOLER.of(f"{name} is taken for a pooler or proxy, without data"))
    return gap


def of_exited(name: str, last_lines: str = "", *, publishes: bool) -> Gap:
    """The gap of a service that has exited with 0 after printing these lines."""
    if publishes:
        return Gap(name, f"{name} publishes a port, but has exited with 0")
    if STACK_FRAME.search(last_lines):
        last_line = last_lines.strip().splitlines()[-1]
        return Gap(name, f"{name} has exited with 0, but seems to have crashed: {last_line[:200]}")
    why = f"{name} has exited with 0, and is taken for a job that is done"
    return Gap(name, why, excuse=Excuse.FINISHED_JOB.of(why))


def of_sidecar(name: str, owner: str) -> Gap:
    why = f"{name} shares the network of {owner}, so it gets no faults of its own, and its calls count as {owner}'s"
    return Gap(name, why, [RECREATE, *_on_process(name), *on_volume(name)])


def of_health(name: str) -> Gap:
    why = f"{name} has no health check and no port, so only its running is checked; give it a healthcheck"
    return Gap(f"health:{name}", why, _on_process(name))


def on_volume(name: str) -> list[Experiment]:
    return [Experiment("power-off", name), Experiment("disk-full", name), *_on_data(name), RESTORE_EXPERIMENT]


def of_volume(name: str, path: str, *, is_optional: bool) -> Gap:
    why = f"what {name} loses of {path} in a power cut is not counted"
    advice = "give a --journey that writes there"
    return Gap(f"volume:{name}:{path}", why, on_volume(name), is_optional=is_optional, advice=advice)


def of_disposable_volume(name: str, path: str) -> Gap:
    why = f"{name} writes only logs, caches or the like to {path}, so what a power cut loses there is not counted"
    return Gap(f"volume:{name}:{path}", why, excuse=Excuse.DISPOSABLE_FILES.of(why))


def of_unwritten_volume(name: str, path: str, *, is_optional: bool, is_anonymous: bool) -> Gap:
    why = f"{name} writes no data to {path} under this load"
    advice = "give a --journey that makes it"
    if is_anonymous:
        advice += ". The volume has no name, so 'down' and 'up' would lose that data"
    return Gap(f"volume:{name}:{path}", why, on_volume(name), is_optional=is_optional, advice=advice)


def of_anonymous_volume(name: str, path: str) -> Gap:
    why = f"{name} has files in {path}, a volume without a name, which 'down' and 'up' lose; name it, or use a tmpfs"
    return Gap(f"anonymous:{name}:{path}", why, [RECREATE, *on_volume(name)])


def of_volume_without_disk(name: str, path: str) -> Gap:
    why = f"{name} writes to {path}, which cannot lose power; mount a directory or a named volume instead"
    return Gap(f"volume:{name}:{path}", why, on_volume(name))


def of_workers(name: str, why: str) -> Gap:
    return Gap(f"workers:{name}", f"whether {name} has workers that take jobs cannot be seen: {why}", _on_process(name))


def _of_jobs(layout: Layout) -> Iterator[Gap]:
    for name in sorted(layout.workers - (layout.awaited_workers & layout.writing_workers())):
        why = f"no journey awaits the work of {name}, so the jobs that it drops are not counted"
        advice = "give a --journey with 'within' that reads what it makes"
        yield Gap(f"jobs:{name}", why, [Experiment("crash", name), Experiment("restart", name)], advice=advice)


def of_database(name: str, path: str, why: str) -> Gap:
    return Gap(f"corrupt:{name}", f"the integrity of {path} cannot be checked: {why}", on_volume(name))


def of_budget(left: Sequence[Experiment], layout: Layout) -> Iterator[Untested]:
    """What ``--budget`` has left out. The user has asked for that, but not for a pass that says nothing of data."""
    if not left:
        return
    names = shortened([experiment.name for experiment in left], NAMED_MAX)
    yield Untested("untested:budget", f"--budget leaves out {counted(len(left), 'experiment')}: {names}")
    for experiment in left:
        if experiment.looks_for_lost_data(layout):
            why = f"--budget has ended before {experiment.name} looked for lost data; raise it"
            yield Untested(as_label(f"untested:{experiment.name}"), why, blocks=True)


def of_monitoring(gap: Gap) -> Gap:
    """A gap of Prometheus or Alertmanager. No load reaches them, and no journey could judge their data."""
    return gap._replace(advice="", is_optional=True)


def advice_for(name: str) -> str:
    """What to add so that the load reaches a service."""
    return f"add a --url or a --journey that uses {name}"


def possible_links(layout: Layout, declared: Collection[Link]) -> list[Link]:
    """The declared dependencies between services that keep running, without those on one that nobody can call."""
    running = [link for link in declared if set(link) <= layout.services.keys()]
    return [(caller, name) for caller, name in running if layout.services[name].port or layout.store_of(name)]


def of_load(layout: Layout, declared: Collection[Link]) -> Iterator[Gap]:
    """The workers, dependencies and data stores that the load does not reach, so that their faults show nothing."""
    yield from _of_jobs(layout)
    idle = set()
    for link in possible_links(layout, declared):
        caller, name = link
        if link in layout.consumers | layout.pollers or layout.is_loaded(link):
            continue
        why = f"{caller} depends on {name}, but does not use it under this load"
        experiments = [*_on_process(name), Experiment("cut", name, caller)]
        gap = Gap(f"link:{caller}:{name}", why, experiments, advice=advice_for(name))
        # It may only start after the other, as a worker does after the web service that migrates the database.
        is_about_order = not _serves(caller, layout) or name in layout.traffic.services()
        yield gap._replace(is_optional=layout.store_of(name) is None and is_about_order)
        idle.add(name)
    if not layout.traffic:
        return
    used = {link[1] for link in layout.links if layout.is_loaded(link)}
    for name, service in layout.services.items():
        if service.store is not None and name not in used | idle:
            yield Gap(f"load:{name}", f"the load does not reach {name}", _on_process(name), advice=advice_for(name))


def _serves(name: str, layout: Layout) -> bool:
    """Whether a service may answer requests of users."""
    return bool(layout.services[name].port) and all(worker != name for worker, _ in layout.consumers)
