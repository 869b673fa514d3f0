"""Reads the files of ``blackstart canaries`` at the start, and applies later edits of its watch and notify files."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from blackstart._shared.documents.problems import DocumentError
from blackstart._shared.phrases import shortened
from blackstart.errors import BlackstartError, InputError
from canaries.alarms.evaluation import rules_for
from canaries.alarms.sources import optional_alarms
from canaries.commands.request import WatchRequest
from canaries.commands.rules import LocatedRules
from canaries.monitor.canary_run import CanaryRun, MonitorTarget
from canaries.monitor.endpoints import plan_of
from canaries.monitor.local_fleet import LocalFleet
from canaries.monitor.loop import MonitorLoop
from canaries.monitor.reloading import Reloader
from canaries.monitor.watchlist import Watchlist
from canaries.monitor.writers import Writers
from canaries.notify.file import NotifyFile, load
from canaries.notify.notifier import Notifier
from canaries.rules.budget import store_objectives
from canaries.rules.objective import in_force
from reports.rundir import Plan

REMOVAL_S = 30.0
"""An edit that removes an endpoint with a firing alarm waits so long, since a half-saved file can be valid."""


class Edition(NamedTuple):
    """One version of the watch file, as it was read, with the writers and the watchlist that follow from it."""

    wanted: WatchRequest
    writers: Writers
    watchlist: Watchlist


class Edits:
    """Reloads the watch file, and applies its edits to the running canaries.

    ``read`` gives what is wanted now, and ``writers_of`` raises if that writes what the flags do not allow.
    """

    def __init__(
        self,
        wanted: WatchRequest,
        watched: MonitorTarget,
        written: LocatedRules | None,
        reloader: Reloader[Edition],
        read: Callable[[], WatchRequest],
        writers_of: Callable[[WatchRequest], Writers],
    ) -> None:
        self.watched = watched
        self.reloader = reloader
        self._written = written
        self._read = read
        self._writers_of = writers_of
        self.current = self._edition_of(wanted)
        self._waiting: Edition | None = None
        self._due_s = 0.0

    def load(self) -> Edition:
        """Read the watch file again. Raises errors for users."""
        wanted = self._read()
        if self.current.wanted.is_at_endpoints and not wanted.is_at_endpoints:
            raise InputError("it has no 'endpoints'")
        before = _fixed_parts(self.current.wanted)
        for name, value in _fixed_parts(wanted).items():
            if value != before[name]:
                raise InputError(f"a change of {name} needs a restart of the canaries")
        return self._edition_of(wanted)

    def apply(self, watch: MonitorLoop) -> None:
        """Put the latest edit into force, if there is one."""
        if self.reloader.results:
            self._take(self.reloader.results.pop(), watch)
        if self._waiting is not None and watch.host.now_s() >= self._due_s:
            edition, self._waiting = self._waiting, None
            self._enforce(edition, watch)
        if watch.mode.is_outdated:
            self._follow_places(watch)

    def _take(self, edition: Edition | Exception, watch: MonitorLoop) -> None:
        self._waiting, self._due_s = None, 0.0
        if isinstance(edition, Exception):
            watch.refuse_edit("watch file", _reason(edition))
            return
        self._waiting = edition
        removed = _names(self.current.wanted) - _names(edition.wanted)
        if failing := sorted(removed.intersection(alarm.rule.zone for alarm in watch.board.alarms if alarm.firing)):
            self._due_s = watch.host.now_s() + REMOVAL_S
            watch.note(f"the edit would end the alarms of {shortened(failing)}, so it waits for {REMOVAL_S:g} s")

    def _enforce(self, edition: Edition, watch: MonitorLoop) -> None:
        before = self.current
        try:
            self._switch_to(edition, watch)
        except Exception as error:  # no saved file may end monitoring
            with suppress(Exception):  # what fails with both files is no reason to stop, either
                self._switch_to(before, watch)
            watch.refuse_edit("watch file", _reason(error))
            return
        difference = _difference(_names(before.wanted), _names(edition.wanted), "endpoint")
        if changed := _changed(before.wanted, edition.wanted):
            difference += f"; {shortened(changed)} changed"
        watch.note(f"the watch file is reloaded: {difference}")
        for name, what in sorted(edition.writers.writes.items() - before.writers.writes.items()):
            watch.note(f"endpoint {name} gets {what}")
        watch.accept_edit("watch file")

    def _switch_to(self, edition: Edition, watch: MonitorLoop) -> None:
        self.current = edition
        if edition.wanted.is_at_endpoints and isinstance(watch.fleet, LocalFleet):
            watch.fleet.change(edition.wanted.endpoints, edition.writers.orders)
            watch.canary_run.update_plan(plan_for(edition.wanted, watch.mode.place))
        watch.reload(edition.watchlist)
        self.store_objectives(watch.canary_run, len(watch.board.zones))

    def _follow_places(self, watch: MonitorLoop) -> None:
        """Go on with the endpoints that the places probe now."""
        before = set(watch.board.zones)
        watch.reload(self.current.watchlist)
        self.store_objectives(watch.canary_run, len(watch.board.zones))
        if before != set(watch.board.zones):
            watch.note(f"the places' endpoints have changed: {_difference(before, set(watch.board.zones), 'endpoint')}")

    def routes_of(self, source: str) -> list[str]:
        """Those that the rules and objectives on a source are about."""
        scopes = [*self._written.file.rules, *self._written.file.objectives] if self._written else []
        return [route for scope in scopes if scope.source == source for route in scope.route]

    def store_objectives(self, canary_run: CanaryRun, endpoints: int = 0) -> None:
        """``endpoints`` is their number, if there may be more than the file has."""
        wanted, written = self.current.wanted, self._written.file.objectives if self._written else []
        has_probes = bool(endpoints or wanted.endpoints or not wanted.is_at_endpoints)
        objectives = in_force(written, [source.name for source in wanted.sources], has_probes=has_probes)
        canary_run.backlog.write(partial(store_objectives, canary_run.run.path, objectives))

    def _edition_of(self, wanted: WatchRequest) -> Edition:
        return Edition(wanted, self._writers_of(wanted), self._watchlist_of(wanted, None))

    def _watchlist_of(self, wanted: WatchRequest, names: Sequence[str] | None) -> Watchlist:
        watchlist, written = wanted.watchlist._replace(expand=partial(self._watchlist_of, wanted)), self._written
        warnings = list(wanted.warnings)
        if written is None:
            return watchlist._replace(warnings=warnings)
        if names is None:
            own = wanted.endpoints if wanted.is_at_endpoints else self.watched.endpoints
            names = [endpoint.az for endpoint in own]
        rules = written.for_canaries(names, wanted.spec.window, [one.az for one in wanted.endpoints if one.is_job])
        built_in = [rule.name for rule in rules_for(names, wanted.spec.threshold, self.watched.each)]
        built_in += [name for source in wanted.sources for name in optional_alarms(source.name)]
        unknown = list(written.unknown_names(names, [source.name for source in wanted.sources], built_in))
        if unknown and wanted.knows_all:
            raise DocumentError(written.document.name, unknown)
        if names:  # else no place has reported yet
            warnings += [f"in {written.document.name}, {text}" for text in unknown]
        limits_ms = written.file.limits_ms
        return watchlist._replace(rules=rules, disabled=written.file.disable, limits_ms=limits_ms, warnings=warnings)


class NotifyEdits:
    """Reads the notify file, and applies its edits to the running canaries."""

    def __init__(self, name: str | None) -> None:
        self.reloader: Reloader[NotifyFile] = Reloader(name)
        self._name = name or "-"
        self.current = None if name is None else self.load()

    def load(self) -> NotifyFile:
        """Read the notify file again. Raises errors for users."""
        file, _ = load(self._name)
        return file

    def apply(self, watch: MonitorLoop, notifier: Notifier) -> None:
        """Put the latest edit into force, if there is one."""
        if not self.reloader.results:
            return
        file, before = self.reloader.results.pop(), watch.canary_run.receivers
        if isinstance(file, Exception):
            watch.refuse_edit("notify file", _reason(file))
            return
        assert before is not None
        try:
            _switch_receivers(file, watch, notifier)
        except Exception as error:  # no saved file may end monitoring
            with suppress(Exception):
                _switch_receivers(before, watch, notifier)
            watch.refuse_edit("notify file", _reason(error))
            return
        self.current = file
        old, new = ({receiver.name for receiver in one.receivers} for one in (before, file))
        watch.note(f"the notify file is reloaded: {_difference(old, new, 'receiver')}")
        watch.accept_edit("notify file")


def _switch_receivers(file: NotifyFile, watch: MonitorLoop, notifier: Notifier) -> None:
    watch.canary_run.receivers = file
    watch.reroute()
    notifier.reload(file)


def _reason(error: Exception) -> str:
    """Why an edit is refused. Only errors for users are quoted: the text of another may contain a secret."""
    if isinstance(error, BlackstartError | DocumentError):
        return f"{error} {getattr(error, 'hint', None) or ''}".strip()
    return f"it cannot be put into force ({type(error).__name__}); look for an extreme value in the last edit"


def _fixed_parts(wanted: WatchRequest) -> dict[str, object]:
    """What a reload cannot change. A DynamoDB endpoint gets a table and may cost money, so the user must be there."""
    places = wanted.watchlist.places
    has_databases = bool(wanted.databases) or not wanted.is_at_endpoints
    return {
        "'window'": wanted.spec.window,
        "'sources'": wanted.sources,
        "'monitor'": wanted.monitor,
        "where places report": places and (places.listen, places.tls),
        "DynamoDB endpoints": (has_databases, wanted.databases),
        "how DynamoDB is probed": has_databases and (wanted.spec, wanted.table, wanted.probing),
    }


def plan_for(wanted: WatchRequest, place: str) -> Plan:
    """The part of the run's plan that follows the watch file."""
    places = [one.name for one in wanted.watchlist.places.expected] if wanted.watchlist.places else []
    return plan_of(wanted.endpoints, wanted.watch_file, wanted.name, "" if places else place, places)


def _names(wanted: WatchRequest) -> set[str]:
    return {endpoint.az for endpoint in wanted.endpoints}


def _changed(before: WatchRequest, after: WatchRequest) -> list[str]:
    """The services that are probed in another way now."""
    old = {service.name: service for service in before.services}
    return [service.name for service in after.services if old.get(service.name, service) != service]


def _difference(old: set[str], new: set[str], noun: str) -> str:
    changes = {"added": new - old, "removed": old - new}
    parts = [f"{shortened(sorted(names))} {verb}" for verb, names in changes.items() if names]
    return "; ".join(parts) or f"no {noun} is added or removed"
