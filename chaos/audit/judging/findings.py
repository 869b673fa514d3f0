"""Adds what the plays of an experiment have shown to the audit's result."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence

from msgspec import structs

from blackstart._shared.phrases import listed
from chaos.audit.judging import excuses, explanations
from chaos.audit.judging.analysis import Analysis
from chaos.audit.judging.observation import Observation
from chaos.audit.judging.records import Record, open_doubt, records_of, too_few_writes, unchecked_writes, without_a_list
from chaos.audit.judging.suspects import LASTING, Suspect, loss_id
from chaos.audit.model.layout import Layout
from chaos.audit.planning.series import Experiment
from reports.judges.audit import Audit, Finding, Outcome, Untested


class Findings:
    """Adds the findings, figures and gaps of an experiment's plays to the audit's result.

    Not thread-safe. ``files`` gives an experiment's playbook and target file, relative to the audit's directory.
    """

    def __init__(self, result: Audit, layout: Layout, files: Callable[[Experiment], tuple[str, str]]) -> None:
        self._result = result
        self._layout = layout
        self._files = files

    def report(self, plays: Sequence[Analysis]) -> list[Finding]:
        """Add the findings that the plays have proved so far. Returns those that are new."""
        experiment, new = plays[0].experiment, []
        for record in records_of(plays):
            if known := self.known(record.best.suspect, experiment):
                if experiment.name not in known.experiments:
                    known.experiments.append(experiment.name)
            elif record.is_finding():
                new.append(self._report(record))
        return new

    def settle(self, plays: Sequence[Analysis], advice: str = "") -> Outcome:
        """After :meth:`report`, add the figures and gaps of an experiment that will not be played again.

        ``advice`` is added to a gap that another play might have closed.
        """
        experiment, records = plays[0].experiment, records_of(plays)
        proven = [record.best.play for record in records if record.is_finding()]
        usable = [play for play in plays if not play.trouble]
        # The tables have the figures of a finding, or else those of the last play that proved anything.
        outcome = self.record((proven or usable or plays)[-1])
        if usable and not proven and outcome.journey:
            outcome.journey = _journey_counts([play.seen for play in usable])
        outcome.plays = len(usable)
        outcome.evidence = dict(sum((Counter(play.evidence) for play in usable), Counter[str]()))
        for play in usable:
            outcome.excused += play.excused
            for gap in play.untested:
                self._result.leave_untested(gap)
        hits = excuses.ruling_on_hits([play.seen for play in usable])
        outcome.excused += hits.record(f"in {experiment.name}, the fault hit none of the application's traffic")
        if doubt := open_doubt(plays):
            self._result.leave_untested(structs.replace(doubt, why=doubt.why + advice))
        else:
            outcome.excused += [excused for play in usable if play.doubt for excused in play.doubt.excused]
        if why := unchecked_writes(plays) or without_a_list(plays) or self.too_few_writes(plays):
            gap = Untested(f"untested:{experiment.name}", f"in {experiment.name}, {why}{advice}", blocks=True)
            self._result.leave_untested(gap)
        has_lost_writes = any(play.seen.writes and play.seen.writes.lost for play in usable)
        if outcome.settings and usable and not has_lost_writes:
            self._note_unsafe(experiment, outcome.settings)
        for record in records:
            if self.known(record.best.suspect, experiment) or record.is_finding():
                continue
            if clearance := record.clearance():
                outcome.excused.append(clearance)
            else:
                self._result.untested.append(_still_open(record))
        return outcome

    def _note_unsafe(self, experiment: Experiment, settings: Sequence[str]) -> None:
        """A store that acknowledges before it syncs has kept its writes by luck."""
        loss = Suspect(loss_id(experiment), "", ())
        if not self.known(loss, experiment):
            why = f"no write was lost when {experiment.title}, but with {listed(settings)} one can be"
            self._result.leave_untested(Untested(f"untested:{loss.id}", why, blocks=True))

    def fails_with(self, kind: str, plays: Sequence[Analysis]) -> bool:
        """Whether the plays show such a flaw, so that more of them are pointless. One that the user accepts must not
        spare the project any play or gap."""
        suspects = [suspect for play in plays for suspect in play.suspects if suspect.kind == kind]
        return any(not self._result.accepts(suspect.id, [plays[0].experiment.name]) for suspect in suspects)

    def too_few_writes(self, plays: Sequence[Analysis]) -> str:
        return "" if self.fails_with("duplicate", plays) else too_few_writes(plays)

    def record(self, analysis: Analysis) -> Outcome:
        """Add one play's figures, or a gap if it has proved nothing."""
        experiment, seen = analysis.experiment, analysis.seen
        outcome = Outcome(
            name=experiment.name,
            title=experiment.title,
            run=seen.run,
            routes=analysis.cells,
            writes=seen.writes,
            journey=_journey_counts([seen]),
            recovery_s=analysis.recovery_s(),
            waited_s=round(seen.waited_s),
            retries=[*analysis.retries()],
            settings=list(unsafe_settings(experiment, self._layout)),
            intact=seen.stored.intact,
            kept=seen.stored.kept,
            is_final=seen.services.is_final,
            claim=analysis.claim,
            evidence=analysis.evidence,
            tests_journeys=experiment.is_test_of_journeys(self._layout),
        )
        if analysis.trouble:
            why = f"{experiment.name} proved nothing: {analysis.trouble}"
            gap = Untested(f"untested:{experiment.name}", why, blocks=True, excused=tuple(analysis.excused))
            self._result.untested.append(gap)
        else:
            self._result.experiments.append(outcome)
        return outcome

    def known(self, suspect: Suspect, experiment: Experiment) -> Finding | None:
        """The finding that a suspect is already. Restarting everything repeats what restarting one has shown."""
        for finding in self._result.findings:
            if not self._may_include(finding, experiment.name):
                continue
            if finding.id == suspect.id:
                return finding
            if experiment.fault == "restart-all" and _covers(finding, suspect.kind, suspect.affected):
                return finding
        return None

    def _may_include(self, finding: Finding, experiment: str) -> bool:
        """An accepted finding must not take in what an experiment shows for which it is not accepted."""
        is_accepted = self._result.accepts(finding.id, finding.experiments)
        return not is_accepted or self._result.accepts(finding.id, [experiment])

    def stays_broken_after(self, experiment: Experiment) -> bool:
        """Whether the project has already failed to recover from a fault of the services that this one strikes."""
        for finding in self._result.findings:
            cause = finding.id.rpartition(":")[2]
            if finding.kind in LASTING and experiment.service in (cause, ""):
                return True
        return False

    def _report(self, record: Record) -> Finding:
        suspect, play = record.best
        playbook, targets = self._files(play.experiment) if play.seen.run else ("", "")
        finding = Finding(
            id=suspect.id,
            kind=suspect.kind,
            what=suspect.what,
            affected=list(suspect.affected),
            experiments=[play.experiment.name],
            run=play.seen.run,
            playbook=playbook,
            targets=targets,
            seen=len(record.sightings),
            plays=len(record.plays),
        )
        if finding.seen < finding.plays:
            finding.what += f" It was seen in {record.frequency}."
        self._explain(finding, suspect, play)
        # On another copy, the restart of everything may have ended first.
        for earlier in list(self._result.findings):
            if not self._may_include(finding, "restart-all"):
                break
            if earlier.experiments == ["restart-all"] and _covers(finding, earlier.kind, earlier.affected):
                self._result.findings.remove(earlier)
                finding.experiments += earlier.experiments
        self._result.add(finding)
        return finding

    def _explain(self, finding: Finding, suspect: Suspect, play: Analysis) -> None:
        name, *others = finding.services
        restarts = all(service.restart_policy for service in self._result.services if service.name == name)
        case = explanations.Case(finding.kind, name, suspect.symptom, "", play.experiment, restarts)
        services = [*explanations.services_to_quote(case, self._layout), *others]
        usual: set[str] = set()
        if finding.kind != "ephemeral":  # there, that a service starts as it did the first time is the very point
            usual.update(*(service.usual_lines for service in self._layout.services.values()))
        finding.log = explanations.log_excerpt(play.seen.logs, services, usual, or_else_the_end=finding.kind == "down")
        finding.remedy = explanations.remedy_for(case._replace(log=finding.log), self._layout)
        finding.is_minor = explanations.is_minor(case, self._layout)
        if finding.kind == "down":
            finding.detail = finding.log


def add_unclean_stops(result: Audit, services: Sequence[str]) -> None:
    """List the services that had to be killed. That explains the writes which they lose when they are stopped."""
    result.unclean_stops = list(services)
    for finding in result.findings:
        service = finding.id.split(":")[1]
        is_by_a_stop = any(name.startswith(("recreate", "restart")) for name in finding.experiments)
        if finding.kind in ("loss", "unfinished") and is_by_a_stop and service in services:
            finding.what += f" {service} does not end at its stop signal, so Docker kills it."
            finding.remedy = f"{finding.remedy} Handle the stop signal.".lstrip()


def unsafe_settings(experiment: Experiment, layout: Layout) -> tuple[str, ...]:
    """The settings that let a store lose writes in this experiment although it should keep them."""
    if experiment.volume or not experiment.looks_for_lost_data(layout):
        return ()
    store = layout.store_of(experiment.service)
    if store is None or not store.keeps_data:
        return ()
    return store.persistence.unsafe


def _covers(finding: Finding, kind: str, affected: Sequence[str]) -> bool:
    return finding.kind == kind and set(affected) <= set(finding.affected)


def _journey_counts(plays: Sequence[Observation]) -> dict[str, int]:
    counts: Counter[str] = Counter()
    for seen in plays:
        if seen.journey is not None and seen.journey.result != "unknown":
            counts.update({"acknowledged": seen.journey.looked_at, **seen.journey.counts})
    return dict(counts)


def _still_open(record: Record) -> Untested:
    """The gap for a suspect that is neither confirmed nor cleared."""
    suspect = record.best.suspect
    why = f"seen in {record.frequency}, which is not conclusive: {suspect.what}"
    excused = excuses.ruling_on_unconfirmed(suspect).record(suspect.what)
    return Untested(f"untested:{suspect.id}", why, blocks=True, excused=excused)
