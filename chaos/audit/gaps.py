"""What the series of experiments cannot test on a project, as far as discovery shows it. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from blackstart.excuses import Excuse, Excused
from chaos.audit.model import Layout, Link, Store
from chaos.audit.series import Experiment
from reports.audit.result import Untested

CACHE_LABEL = "blackstart.cache"


class Gap(NamedTuple):
    """Something that the audit is for, and cannot test."""

    what: str
    why: str
    experiments: Sequence[Experiment] = ()
    """Those that would test it; none if all would."""
    excuse: Excused | None = None
    """Why it needs no test."""
    is_optional: bool = False
    """Whether it is something that the audit has tried by itself, and that the user has not asked for."""

    def as_untested(self, only: Sequence[str]) -> Untested:
        """It keeps the audit from passing, unless it is excused or ``--only`` leaves out its experiments."""
        # The file for --accept gives these characters a meaning.
        label = "untested:" + re.sub(r"[\s,;#]+", "-", self.what)
        if self.excuse is not None:
            return Untested(label, self.why, excused=(self.excuse,))
        if self.is_optional:
            return Untested(label, self.why)
        if not only or not self.experiments:
            return Untested(label, self.why, blocks=True)
        wanted = any(experiment.matches(pattern) for experiment in self.experiments for pattern in only)
        return Untested(label, self.why, blocks=wanted)


def _on_data(name: str) -> list[Experiment]:
    return [Experiment("power-off", name, writes=True), Experiment("disk-full", name, writes=True)]


def _on_process(name: str) -> list[Experiment]:
    return [Experiment("crash", name), Experiment("pause", name), Experiment("restart", name)]


def of_writes(name: str, store: Store, why: str, *, has_image: bool) -> Gap:
    """The gap of a store whose lost writes cannot be counted."""
    gap = Gap(f"writes:{name}", f"lost writes of {name} are not counted: {why}", _on_data(name))
    if store.cache:
        return gap._replace(excuse=Excuse.CACHE.of(f"lost writes of {name} are not counted"))
    if not store.data and not has_image:
        return gap._replace(excuse=Excuse.POOLER.of(f"{name} is taken for a pooler or proxy, without data"))
    return gap


def of_doubtful_cache(name: str) -> Gap:
    why = (
        f"{name} has no volume, and may be a cache or a store that loses its data; label it {CACHE_LABEL}=true or false"
    )
    return Gap(f"persistence:{name}", why, _on_data(name))


def of_exited(name: str, *, publishes: bool) -> Gap:
    if publishes:
        return Gap(name, f"{name} publishes a port, but has exited with 0")
    why = f"{name} has exited with 0, and is taken for a job that is done"
    return Gap(name, why, excuse=Excuse.FINISHED_JOB.of(why))


def of_health(name: str) -> Gap:
    why = f"{name} has no health check and no port, so only its running is checked; give it a healthcheck"
    return Gap(f"health:{name}", why, _on_process(name))


def of_volume(name: str, path: str) -> Gap:
    why = f"{name} writes to {path}, which never loses power: only the volumes of known data stores do"
    return Gap(f"volume:{name}:{path}", why, [Experiment("power-off", name), Experiment("disk-full", name)])


def of_load(layout: Layout, declared: Collection[Link]) -> Iterator[Gap]:
    """The dependencies and data stores that the load does not reach, so that their faults show nothing."""
    idle = set()
    for caller, name in declared:
        if {caller, name} <= layout.services.keys() and not layout.links.get((caller, name)):
            why = f"{caller} depends on {name}, but sends it nothing under this load; add a route that uses it"
            yield Gap(f"link:{caller}:{name}", why, [*_on_process(name), Experiment("cut", name, caller)])
            idle.add(name)
    if not layout.traffic:
        return
    used = {name for (_, name), rate in layout.links.items() if rate}
    for name, service in layout.services.items():
        if service.store is not None and name not in used | idle:
            yield Gap(f"load:{name}", f"the load does not reach {name}; add a route that uses it", _on_process(name))
