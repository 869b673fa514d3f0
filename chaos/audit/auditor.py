"""Plays a series of experiments, plays each suspect again, and keeps the result."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence

from chaos.audit import stores
from chaos.audit.analysis import Analysis, Suspect
from chaos.audit.playbooks import AFTER_S
from chaos.audit.runner import Runner
from chaos.audit.series import Experiment, tiers
from reports.audit.result import Audit, Finding, Outcome, ServiceInfo, Untested
from reports.phrases import listed, shortened

FIRST_WAIT_S = 10.0
MYSQL_RETRY_S = 60.0
"""How long MySQL waits before it tries a full disk again."""
CUTS_MAX = 6
"""A store that syncs periodically loses nothing if its power fails just after a sync, so one cut may not show it."""


class Auditor:
    def __init__(self, runner: Runner, result: Audit, recovery_s: float, found: Callable[[Finding], None]) -> None:
        self._runner, self._result, self._recovery_s, self._found = runner, result, recovery_s, found
        self._damaged = False
        layout = self._layout = runner.layout
        result.untested += runner.discovery.untested
        result.routes = {route: round(1000 * usual_s, 1) for route, usual_s in layout.usual_s.items()}
        result.dependencies = sorted(layout.links)
        for tier, name in ((tier, name) for tier, names in enumerate(tiers(layout)) for name in names):
            store, written = layout.services[name].store, runner.sandbox.project.services[name]
            restarts = written.get("restart", "no") != "no" or "restart_policy" in (written.get("deploy") or {})
            result.services.append(
                ServiceInfo(name, tier, store.kind if store else "", bool(store and store.cache), restarts)
            )

    def examine(self, experiment: Experiment) -> None:
        first = self._play(experiment, self._first_wait_s(experiment))
        if self._unsafe_settings(experiment):
            first = self._cut_until_loss(first)
        outcome = self._record(first)
        pending = {it.id: it for it in first.suspects if not self._add_to_known(it, first)}
        misses = Counter[str]()
        # One replay that disagrees does not clear a suspect, and a replay may raise a new one.
        while suspects := [it for it in pending.values() if misses[it.id] < 2]:
            self._runner.sandbox.say(
                f"playing {experiment.name} again, to confirm {listed([it.id for it in suspects])}"
            )
            again = self._replay(first, suspects)
            misses.update(it.id for it in suspects)
            for suspect in again.suspects:
                if suspect.id in (it.id for it in suspects):
                    del pending[suspect.id]
                    self._report(suspect, again)
                    # So that the tables have the figures of the finding.
                    outcome.run, outcome.routes, outcome.writes = again.seen.run, again.cells, again.seen.writes
                    outcome.recovery_s, outcome.waited_s = again.recovery_s(), round(again.seen.waited_s)
                elif not self._add_to_known(suspect, again):
                    pending[suspect.id] = suspect
            if outcome.recovery_s is None and (took_s := again.recovery_s()) is not None:
                outcome.recovery_s = took_s
                if took_s > first.seen.waited_s / 2:  # it was only slow
                    pending = {name: it for name, it in pending.items() if not it.lasting}
        for it in pending.values():
            # A store that lost data or stayed down even once has not passed.
            why, blocks = f"seen once, but not again: {it.what}", experiment.writes or bool(again.trouble)
            self._result.untested.append(Untested(f"untested:{it.id}", why, blocks))

    def _full_wait_s(self, experiment: Experiment) -> float:
        store = self._layout.services[experiment.service].store if experiment.fault == "disk-full" else None
        return self._recovery_s + (MYSQL_RETRY_S if store and store.kind == "mysql" else 0.0)

    def _first_wait_s(self, experiment: Experiment) -> float:
        """How long to wait for recovery at first. A suspect gets the full time when it is played again."""
        if experiment.writes:  # they can be checked only once the store is back
            return self._full_wait_s(experiment)
        slowest_s = max((it.recovery_s or 0.0 for it in self._result.experiments), default=0.0)
        return min(self._recovery_s, round(FIRST_WAIT_S * (1 if experiment.service else 2) + slowest_s))

    def _play(self, experiment: Experiment, recovery_s: float, after_s: float = AFTER_S) -> Analysis:
        """Play on a copy that works; if that proves nothing, once more, and then on a new one."""
        for attempt in range(3):
            if self._damaged:
                self._runner.restart()
            seen = self._runner.play(experiment, recovery_s, after_s)
            analysis = Analysis(experiment, self._layout, seen, self._runner.timeout_s)
            self._damaged = attempt > 0 if analysis.trouble else analysis.recovery_s() is None
            if not analysis.trouble:
                break
            self._runner.sandbox.say(f"this play of {experiment.name} proved nothing: {analysis.trouble}")
            if attempt == 1:  # an earlier fault may have had a late effect, which a new copy hides
                why = f"the copy had to be replaced for {experiment.name}: {analysis.trouble}"
                self._result.untested.append(Untested(f"untested:before:{experiment.name}", why))
        return analysis

    def _replay(self, first: Analysis, suspects: Sequence[Suspect]) -> Analysis:
        first_s = self._first_wait_s(first.experiment)
        lasting, seen = any(it.lasting for it in suspects), first.seen
        recovery_s = self._full_wait_s(first.experiment) if lasting else first_s
        # The playbook's probes see all routes together, and may have ended the wait although one was unwell.
        unnoticed = lasting and (seen.waited_s < first_s or "overload" in {it.kind for it in suspects})
        again = self._play(first.experiment, recovery_s, recovery_s if unnoticed else AFTER_S)
        if any(it.lasting for it in again.suspects) and again.seen.waited_s < recovery_s:
            again = self._play(first.experiment, recovery_s, recovery_s)
        return self._cut_until_loss(again) if suspects[0].kind == "loss" and not lasting else again

    def _cut_until_loss(self, latest: Analysis) -> Analysis:
        for _ in range(CUTS_MAX - 1):
            if latest.trouble or latest.suspects:
                break
            latest = self._play(latest.experiment, self._recovery_s)
        return latest

    def _unsafe_settings(self, experiment: Experiment) -> tuple[str, ...]:
        store = self._layout.services[experiment.service].store if experiment.writes else None
        return store.persistence.unsafe if store and not store.cache and experiment.fault == "power-off" else ()

    def _record(self, analysis: Analysis) -> Outcome:
        experiment, seen = analysis.experiment, analysis.seen
        outcome = Outcome(
            name=experiment.name, title=experiment.title, run=seen.run, routes=analysis.cells, writes=seen.writes,
            recovery_s=analysis.recovery_s(), waited_s=round(seen.waited_s),
            retries=[*analysis.retries()], settings=list(self._unsafe_settings(experiment)),
        )  # fmt: skip
        if analysis.trouble:
            why = f"{experiment.name} proved nothing: {analysis.trouble}"
            self._result.untested.append(Untested(f"untested:{experiment.name}", why, blocks=True))
        else:
            self._result.experiments.append(outcome)
            if routes := analysis.unanswered():
                why = f"while {experiment.title}, later requests for {shortened(routes)} either hung or queued up"
                self._result.untested.append(Untested(f"untested:{experiment.name}", why))
        return outcome

    def _add_to_known(self, suspect: Suspect, analysis: Analysis) -> bool:
        """Whether the suspect is a finding already. Restarting everything repeats what restarting one has shown."""
        for finding in self._result.findings:
            repeated = not analysis.experiment.service and finding.kind == suspect.kind
            if finding.id == suspect.id or (repeated and set(suspect.affected) <= set(finding.affected)):
                if analysis.experiment.name in finding.experiments:
                    return True
                finding.experiments.append(analysis.experiment.name)
                if suspect.kind == "loss":
                    finding.detail = self._compare_safe_settings(analysis.experiment)
                return True
        return False

    def _report(self, suspect: Suspect, analysis: Analysis) -> None:
        if self._add_to_known(suspect, analysis):
            return
        experiment = analysis.experiment
        playbook, targets = (str(it.relative_to(self._runner.directory)) for it in self._runner.files(experiment))
        finding = Finding(
            id=suspect.id, kind=suspect.kind, what=suspect.what, affected=list(suspect.affected),
            experiments=[experiment.name], run=analysis.seen.run, playbook=playbook, targets=targets,
        )  # fmt: skip
        self._result.add(finding)
        if suspect.kind == "down":
            finding.detail = self._runner.sandbox.log_tail(suspect.affected[0], 3)
            if any(it.name in suspect.affected and not it.restart_policy for it in self._result.services):
                finding.what += " It has no restart policy."
        elif suspect.kind == "loss":
            finding.detail = self._compare_safe_settings(experiment)
        self._found(finding)

    def _compare_safe_settings(self, experiment: Experiment) -> str:
        """Play again with the settings that sync every write, and say what that changed."""
        name, runner, store = experiment.service, self._runner, self._layout.services[experiment.service].store
        if store is None or not (unsafe := self._unsafe_settings(experiment)):
            return ""
        safe = [*map(stores.made_safe, unsafe)]
        has = f"{name} has {listed(unsafe)}."
        runner.sandbox.say(f"playing {experiment.name} again with {listed(safe)}")
        command = stores.safe_command(store.kind, runner.sandbox.containers()[name][0]["Config"]["Cmd"] or [])
        self._damaged = True  # it no longer has the user's settings
        try:
            runner.restart({name: command} if command else {})
            if runner.discovery.client(name, store).persistence().unsafe:
                runner.discovery.client(name, store).sync_every_write()
            if runner.discovery.client(name, store).persistence().unsafe:
                return f"{has} Its start script does not let the audit try {listed(safe)}."
        except Exception as error:  # each driver has its own
            return f"{has} Trying {listed(safe)} failed: {runner.sandbox.project.redact(str(error))}"
        again = Analysis(experiment, self._layout, runner.play(experiment, self._recovery_s), runner.timeout_s)
        if again.seen.writes is None:
            return f"{has} The run with {listed(safe)} proved nothing."
        outcome = self._record(again)
        outcome.name, outcome.settings = f"{experiment.name}:safe", safe
        return f"{has} With {listed(safe)}, {again.seen.writes.summary}."
