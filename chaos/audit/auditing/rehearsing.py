"""Plays a rehearsal as an experiment of an audit."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace

from blackstart.errors import Deviation
from chaos.audit.auditing import surge
from chaos.audit.data.workers import ASKS_WITHIN_S
from chaos.audit.discovery.survey import Discovery
from chaos.audit.judging.rehearsals import Examination, of_checks, of_surge
from chaos.audit.load.requesting import await_load, errors_at
from chaos.audit.load.traffic import ROUTES_MAX
from chaos.audit.model.layout import Layout, Service, Traffic
from chaos.audit.planning.series import SURGE_EXPERIMENT, UPGRADE_EXPERIMENT, Experiment
from chaos.audit.playing.runner import Runner
from chaos.audit.rehearsals.upgrade import changed_services
from loadgen.ports import host_and_port
from reports.judges.audit import Untested


def examine(runner: Runner, experiment: Experiment, recovery_s: float) -> Examination:
    """The copy is dirty afterwards."""
    try:
        if experiment == SURGE_EXPERIMENT:
            return of_surge(*surge.play(runner))
        if experiment != UPGRADE_EXPERIMENT:
            return of_checks(experiment, runner.play(experiment, recovery_s), runner.layout)
        with on_older_release(runner) as older:
            return of_checks(experiment, older.play(experiment, recovery_s), runner.layout)
    except Deviation as error:
        why = f"{experiment.name} proved nothing: {error.message}"
        return Examination(gaps=[Untested(f"untested:{experiment.name}", why, blocks=True)])


@contextmanager
def on_older_release(runner: Runner) -> Iterator[Runner]:
    """A runner of the same copy, which has been started afresh in its older release. Raises :class:`Deviation`."""
    sandbox = runner.sandbox
    assert sandbox.older is not None
    if not changed_services(sandbox.older, sandbox.newer):
        raise Deviation("both releases have the same images, settings and files; name an earlier one in --from")
    older = Runner(sandbox, runner.directory, runner.timeout_s, newer=runner.layout)
    sandbox.use(sandbox.older)
    try:
        Discovery(older).identify()
        older.layout = _like(runner.layout, older.layout.services)
        older.layout.traffic = _with_working(older, runner.layout.spare_urls)
        idle = older.idle_workers(ASKS_WITHIN_S)  # they may have been no workers yet
        older.layout.consumers -= idle
        older.layout.pollers -= idle
        yield older
    finally:
        sandbox.use(sandbox.newer)


def _with_working(older: Runner, spare_urls: Sequence[str]) -> Traffic:
    """The older release's load, with those of some further URLs that work there."""
    traffic = older.layout.traffic
    reachable = [url for url in spare_urls if host_and_port(url)[1] in traffic.ports]
    if not reachable:
        return traffic
    await_load(older.sandbox, replace(traffic, urls=()))
    errors = errors_at(older.sandbox, traffic, reachable)
    urls = dict.fromkeys([*traffic.urls, *(url for url in reachable if url not in errors)])
    return replace(traffic, urls=tuple(urls)[:ROUTES_MAX])


def _like(newer: Layout, services: Mapping[str, Service]) -> Layout:
    """The layout of the older release, with what only a load has shown of the newer one."""
    layout = Layout(dict(services), newer.traffic, route_rate=newer.route_rate, write_rate=newer.write_rate)
    layout.rehearsals = newer.rehearsals
    for name in services.keys() & newer.services.keys():
        layout.services[name] = replace(services[name], store=newer.services[name].store or services[name].store)
    ports = {port: place for port, place in newer.traffic.ports.items() if place[0] in services}
    urls = tuple(url for url in newer.traffic.urls if host_and_port(url)[1] in ports)
    layout.traffic = replace(newer.traffic, ports=ports, urls=urls)
    layout.links = {link: rate for link, rate in newer.links.items() if services.keys() >= set(link)}
    layout.consumers = {link for link in newer.consumers if services.keys() >= set(link)}
    layout.pollers = {link for link in newer.pollers if services.keys() >= set(link)}
    layout.callers_and_caches = [[name for name in wave if name in services] for wave in newer.callers_and_caches]
    return layout
