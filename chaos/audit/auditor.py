"""Plays a series of experiments, plays each suspect again, and keeps the result."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from blackstart.excuses import Excuse, Excused
from chaos.audit.analysis import LASTING, Analysis, Suspect
from chaos.audit.data import stores
from chaos.audit.data.store_discovery import connect
from chaos.audit.model import Store
from chaos.audit.playbooks import AFTER_S
from chaos.audit.routes import Observation
from chaos.audit.runner import Runner
from chaos.audit.series import Experiment, tiers
from chaos.audit.sightings import Record
from reports.audit.result import Audit, Finding, Outcome, ServiceInfo, Untested
from reports.phrases import listed

SHORT_WAIT_S = 10.0
CUTS_MAX = 6
"""A store that syncs periodically loses nothing if its power fails just after a sync, so one cut may not show it."""


class Auditor:
    """Adds what experiments show to ``result``. ``found`` is told of each new finding at once."""

    def __init__(self, runner: Runner, result: Audit, recovery_s: float, found: Callable[[Finding], None]) -> None:
        self._runner = runner
        self._result = result
        self._recovery_s = recovery_s
        self._found = found
        self._damaged = False
        """Whether the copy must be replaced before the next play."""
        layout = self._layout = runner.layout
        result.routes = {route: round(1000 * usual_s, 1) for route, usual_s in layout.usual_s.items()}
        result.dependencies = sorted(layout.links)
        result.journeys = list(layout.traffic.journeys)
        for tier, names in enumerate(tiers(layout)):
            result.services += [self._service_info(name, tier) for name in names]

    def _service_info(self, name: str, tier: int) -> ServiceInfo:
        written = self._runner.sandbox.project.services[name]
        restarts = written.get("restart", "no") != "no" or "restart_policy" in (written.get("deploy") or {})
        store = self._layout.store_of(name)
        if store is None:
            return ServiceInfo(name, tier, "", False, restarts)
        return ServiceInfo(name, tier, store.kind, store.cache, restarts)

    def examine(self, experiment: Experiment) -> None:
        """Play an experiment, and again for each new suspect. However that ends, the result has what was seen."""
        plays = [self._play(experiment, self._first_wait_s(experiment))]
        try:
            while self._may_have_missed_a_loss(plays):
                plays.append(self._play(experiment, self._recovery_s))
            while unsettled := [record for record in self._new_suspects(plays) if record.needs_replay()]:
                ids = listed([record.best.suspect.id for record in unsettled])
                self._runner.sandbox.say(f"playing {experiment.name} again, to confirm {ids}")
                plays.append(self._replay(plays, [record.best.suspect for record in unsettled]))
        finally:
            found = self._settle(plays)
        for finding in found:
            if finding.kind == "loss":
                finding.detail = self._compare_safe_settings(experiment)
            if finding.experiments == [experiment.name]:
                self._found(finding)

    def _may_have_missed_a_loss(self, plays: Sequence[Analysis]) -> bool:
        latest = plays[-1]
        if latest.trouble or latest.suspects or len(plays) == CUTS_MAX:
            return False
        return bool(self._unsafe_settings(latest.experiment))

    def _new_suspects(self, plays: Sequence[Analysis]) -> list[Record]:
        return [record for record in _records(plays) if self._known(record.best.suspect, plays[0].experiment) is None]

    def _settle(self, plays: Sequence[Analysis]) -> list[Finding]:
        """Add what the plays have shown to the result. Returns the findings that they showed."""
        experiment, records = plays[0].experiment, _records(plays)
        proven = [record.best.play for record in records if record.is_finding()]
        usable = [play for play in plays if not play.trouble]
        # The tables have the figures of a finding, or else those of the last play that proved anything.
        outcome = self._record((proven or usable or plays)[-1])
        for play in usable:
            outcome.excused += play.excused
            self._result.untested += [gap for gap in play.untested if gap not in self._result.untested]
        found = []
        for record in records:
            suspect = record.best.suspect
            if known := self._known(suspect, experiment):
                if experiment.name not in known.experiments:
                    known.experiments.append(experiment.name)
                    found.append(known)
            elif record.is_finding():
                found.append(self._report(record))
            elif clearance := record.clearance():
                outcome.excused.append(clearance)
            else:
                self._result.untested.append(_still_open(record))
        return found

    def _full_wait_s(self, experiment: Experiment) -> float:
        store = self._layout.store_of(experiment.service)
        if store is not None and experiment.fault == "disk-full":
            return self._recovery_s + stores.client_of(store.kind).disk_retry_s
        return self._recovery_s

    def _first_wait_s(self, experiment: Experiment) -> float:
        """How long to wait for recovery at first. A play that recovers sooner ends sooner."""
        # Writes can be checked only once the store is back.
        if experiment.writes or not self._known_to_stay_broken(experiment):
            return self._full_wait_s(experiment)
        slowest_s = max((outcome.recovery_s or 0.0 for outcome in self._result.experiments), default=0.0)
        short_s = SHORT_WAIT_S if experiment.service else 2 * SHORT_WAIT_S
        return min(self._recovery_s, round(short_s + slowest_s))

    def _known_to_stay_broken(self, experiment: Experiment) -> bool:
        """Whether the project has already failed to recover from a fault of the services that this one strikes."""
        for finding in self._result.findings:
            cause = finding.id.rpartition(":")[2]
            if finding.kind in LASTING and experiment.service in (cause, ""):
                return True
        return False

    def _analyse(self, experiment: Experiment, seen: Observation) -> Analysis:
        return Analysis(experiment, self._layout, seen, self._runner.timeout_s, self._full_wait_s(experiment))

    def _play(self, experiment: Experiment, recovery_s: float, after_s: float = AFTER_S) -> Analysis:
        """Play on a copy that works; if that proves nothing, once more, and then on a new one."""
        excused: list[Excused] = []
        for attempt in range(3):
            if self._damaged:
                self._runner.restart()
            analysis = self._analyse(experiment, self._runner.play(experiment, recovery_s, after_s))
            excused += analysis.excused
            if not analysis.trouble:
                self._damaged = analysis.recovery_s() is None
                break
            self._damaged = attempt > 0
            self._runner.sandbox.say(f"this play of {experiment.name} proved nothing: {analysis.trouble}")
            if attempt == 1:  # an earlier fault may have had a late effect, which a new copy hides
                why = f"the copy had to be replaced for {experiment.name}: {analysis.trouble}"
                self._result.untested.append(Untested(f"untested:before:{experiment.name}", why, blocks=True))
        analysis.excused = excused
        return analysis

    def _replay(self, plays: Sequence[Analysis], suspects: Sequence[Suspect]) -> Analysis:
        """Play again, and for long enough if a play was too short for a suspect."""
        experiment = plays[-1].experiment
        too_short = [suspect for suspect in suspects if not suspect.conclusive]
        if any(suspect.kind == "hang" for suspect in too_short):
            experiment = experiment._replace(longer_s=experiment.longer_s + self._runner.timeout_s)
        if not any(suspect.lasting for suspect in suspects):
            return self._play(experiment, self._first_wait_s(experiment))
        wait_s = self._full_wait_s(experiment)
        # The playbook's probes see all routes together, and may end the wait although one is unwell.
        unnoticed = any(suspect.kind in ("recovery", "overload") for suspect in suspects)
        return self._play(experiment, wait_s, wait_s if unnoticed else AFTER_S)

    def _unsafe_settings(self, experiment: Experiment) -> tuple[str, ...]:
        """The settings that let a store lose writes in this experiment although it should keep them."""
        takes_a_journey = any(name == experiment.service for _, name in self._layout.write_links)
        if experiment.fault != "power-off" or not (experiment.writes or takes_a_journey):
            return ()
        store = self._layout.store_of(experiment.service)
        if store is None or store.cache:
            return ()
        return store.persistence.unsafe

    def _record(self, analysis: Analysis) -> Outcome:
        experiment, seen = analysis.experiment, analysis.seen
        outcome = Outcome(
            name=experiment.name,
            title=experiment.title,
            run=seen.run,
            routes=analysis.cells,
            writes=seen.writes,
            journey=_journey_counts(seen),
            recovery_s=analysis.recovery_s(),
            waited_s=round(seen.waited_s),
            retries=[*analysis.retries()],
            settings=list(self._unsafe_settings(experiment)),
        )
        if analysis.trouble:
            why = f"{experiment.name} proved nothing: {analysis.trouble}"
            gap = Untested(f"untested:{experiment.name}", why, blocks=True, excused=tuple(analysis.excused))
            self._result.untested.append(gap)
        else:
            self._result.experiments.append(outcome)
        return outcome

    def _known(self, suspect: Suspect, experiment: Experiment) -> Finding | None:
        """The finding that a suspect is already. Restarting everything repeats what restarting one has shown."""
        for finding in self._result.findings:
            if finding.id == suspect.id:
                return finding
            restarts_all = not experiment.service
            if restarts_all and finding.kind == suspect.kind and set(suspect.affected) <= set(finding.affected):
                return finding
        return None

    def _report(self, record: Record) -> Finding:
        suspect, play = record.best
        playbook, targets = self._runner.files(play.experiment)
        finding = Finding(
            id=suspect.id,
            kind=suspect.kind,
            what=suspect.what,
            affected=list(suspect.affected),
            experiments=[play.experiment.name],
            run=play.seen.run,
            playbook=str(playbook.relative_to(self._runner.directory)),
            targets=str(targets.relative_to(self._runner.directory)),
            seen=len(record.sightings),
            plays=len(record.plays),
        )
        if finding.seen < finding.plays:
            finding.what += f" It was seen in {record.frequency}."
        if suspect.kind == "down":
            (name,) = suspect.affected
            finding.detail = play.seen.logs.get(name, "")
            if any(service.name == name and not service.restart_policy for service in self._result.services):
                finding.what += " It has no restart policy."
        self._result.add(finding)
        return finding

    def _compare_safe_settings(self, experiment: Experiment) -> str:
        """Play again with the settings that sync every write, and say what that changed."""
        name = experiment.service
        store = self._layout.store_of(name)
        unsafe = self._unsafe_settings(experiment)
        if store is None or not unsafe:
            return ""
        safe = [stores.made_safe(store.kind, setting) for setting in unsafe]
        has = f"{name} has {listed(unsafe)}."
        if not experiment.writes:  # a journey writes too seldom to show that other settings lose nothing
            return f"{has} Try {listed(safe)}."
        self._runner.sandbox.say(f"playing {experiment.name} again with {listed(safe)}")
        self._damaged = True  # it no longer has the user's settings
        try:
            if not self._restart_safely(name, store):
                return f"{has} Its start script does not let the audit try {listed(safe)}."
        except Exception as error:  # each driver has its own
            return f"{has} Trying {listed(safe)} failed: {self._runner.sandbox.project.redact(str(error))}"
        again = self._analyse(experiment, self._runner.play(experiment, self._recovery_s))
        if again.seen.writes is None:
            return f"{has} The run with {listed(safe)} proved nothing."
        outcome = self._record(again)
        outcome.name = f"{experiment.name}:safe"
        outcome.settings = safe
        return f"{has} With {listed(safe)}, {again.seen.writes.summary}."

    def _restart_safely(self, name: str, store: Store) -> bool:
        """Replace the copy by one whose store syncs every write. Returns whether that worked."""
        sandbox = self._runner.sandbox
        container = sandbox.containers()[name][0]
        command = stores.safe_command(store.kind, container["Config"]["Cmd"] or [])
        self._runner.restart({name: command} if command else {})
        if connect(sandbox, name, store).persistence().unsafe:
            connect(sandbox, name, store).sync_every_write()
        # A new connection, because some settings apply only to later sessions.
        return not connect(sandbox, name, store).persistence().unsafe


def _journey_counts(seen: Observation) -> dict[str, int]:
    if seen.journey is None or seen.journey.result == "unknown":
        return {}
    return {"acknowledged": seen.journey.looked_at, **seen.journey.counts}


def _records(plays: Sequence[Analysis]) -> list[Record]:
    """The record of each suspect that the plays have raised."""
    ids = []
    for play in plays:
        if not play.trouble:
            ids += [suspect.id for suspect in play.suspects]
    return [Record(suspect_id, plays) for suspect_id in dict.fromkeys(ids)]


def _still_open(record: Record) -> Untested:
    """The gap for a suspect that is neither confirmed nor cleared."""
    suspect = record.best.suspect
    why = f"seen in {record.frequency}, which is not conclusive: {suspect.what}"
    excused = (Excuse.SEEN_ONCE.of(suspect.what),) if suspect.conclusive else ()
    return Untested(f"untested:{suspect.id}", why, blocks=True, excused=excused)
