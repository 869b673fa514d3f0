"""Plays an audit's experiments on one private copy, and repeats each until its answer is known."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Literal, NamedTuple

from blackstart._shared.phrases import listed
from blackstart.errors import Interrupted
from blackstart.excuses import Excused
from chaos.audit.auditing.rehearsing import examine
from chaos.audit.auditing.scheduler import Quiet, Turns
from chaos.audit.data.store_discovery import connect
from chaos.audit.judging import excuses
from chaos.audit.judging.alerts import add_grade
from chaos.audit.judging.analysis import Analysis
from chaos.audit.judging.excuses import Effect
from chaos.audit.judging.findings import Findings, unsafe_settings
from chaos.audit.judging.observation import Observation
from chaos.audit.judging.records import (
    Record,
    needs_replay_for_doubt,
    records_of,
    unchecked_writes,
    with_enough_writes,
    without_a_list,
)
from chaos.audit.judging.suspects import OF_REQUESTS, TIMED, Suspect, loss_id
from chaos.audit.model import stores
from chaos.audit.model.layout import Store
from chaos.audit.planning.playbooks import AFTER_S, duration_s
from chaos.audit.planning.series import REHEARSALS, SURGE_EXPERIMENT, UPGRADE_EXPERIMENT, Experiment
from chaos.audit.playing.runner import Runner
from reports.judges.audit import Audit, Finding, Untested
from reports.rundir.clock import boot_s

SHORT_WAIT_S = 10.0
CUTS_MAX = 6
"""A store that syncs periodically loses nothing if its power fails just after a sync, so one cut may not show it."""
CUTS_UNDER_JOURNEYS = 3
"""For data of which it is not known how it is synced."""
OUT_OF_TIME = "; there was no time to play it again, which a longer --budget gives"


@dataclass
class Examined:
    """The plays of one experiment so far, and the time that they have taken."""

    plays: list[Analysis]
    seconds: float = 0.0
    was_lengthened: bool = False
    was_replayed_for_writes: bool = False
    was_explained: bool = False


class FurtherPlay(NamedTuple):
    """A play that could close a gap of an experiment."""

    purpose: Literal["more writes", "recovery", "checked writes"]
    experiment: Experiment
    why: str


class Auditor:
    """Plays and repeats experiments on one private copy, and adds what they show to the audit's ``result``.

    ``found`` is told of each new finding at once.
    """

    requires_alerts = False
    """Whether harm that no alert notices is a finding."""

    def __init__(
        self, runner: Runner, result: Audit, recovery_s: float, found: Callable[[Finding], None], turns: Turns
    ) -> None:
        self._runner = runner
        self._layout = runner.layout
        self._result = result
        self._findings = Findings(result, runner.layout, self._files)
        self._recovery_s = recovery_s
        self._found = found
        self._turns = turns
        self._quiet = Quiet.NEVER
        """That of the present experiment."""
        self._until_s = math.inf
        """When the time for the present experiment ends, beside the budget."""
        self._unverified = False
        """Whether a play has looked at only a part of the copy."""

    def _files(self, experiment: Experiment) -> tuple[str, str]:
        playbook, targets = (str(path.relative_to(self._runner.directory)) for path in self._runner.files(experiment))
        return playbook, targets

    def examine(self, experiment: Experiment) -> Examined | None:
        """Play an experiment, and again for each new suspect. However that ends, the result has what was seen.

        If further plays could close a gap, it is returned for :meth:`close_gaps`, and only its findings are added.
        """
        if experiment.alerts:
            self._examine_alerts(experiment)
            return None
        if experiment in REHEARSALS:
            self._examine_rehearsal(experiment)
            return None
        began_s = boot_s()
        self._quiet, self._until_s = Quiet.NEVER, math.inf
        examined = Examined(self._play_first(experiment))
        with self._reporting(examined, began_s):
            self._cut_often_enough(experiment, examined.plays)
            self._confirm_suspects(examined.plays)
        if self._further_play(examined) is None:
            self.settle(examined)
            return None
        return examined

    def close_gaps(self, examined: Examined, until_s: float) -> None:
        """Add further plays that end by a time, as long as one could close a gap."""
        plays, name = examined.plays, examined.plays[0].experiment.name
        self._quiet, self._until_s = Quiet.NEVER, until_s
        with self._reporting(examined, boot_s()):
            while (further := self._further_play(examined)) and self._has_time_for(further.experiment):
                self._runner.sandbox.say(f"playing {name} again: {further.why}")
                examined.was_lengthened |= further.purpose == "more writes"
                if further.purpose == "checked writes":
                    examined.was_replayed_for_writes = True
                    self._runner.mark_dirty()  # as after a limit on logins
                wait_s = self._full_wait_s if further.purpose == "recovery" else self._first_wait_s
                plays += self._play(further.experiment, wait_s(further.experiment))
                self._confirm_suspects(plays)
        self.settle(examined)

    def settle(self, examined: Examined) -> None:
        """Add the figures and gaps of an experiment that will not be played again."""
        advice = OUT_OF_TIME if self._further_play(examined) else ""
        with self._turns.result:
            self._findings.settle(examined.plays, advice).seconds = round(examined.seconds, 1)

    @contextmanager
    def _reporting(self, examined: Examined, began_s: float) -> Iterator[None]:
        """After the block, add the new findings and explain them. If it raises, add all that was seen."""
        try:
            try:
                yield
            finally:
                with self._turns.result:
                    new = self._findings.report(examined.plays)
            has_loss = any(suspect.kind == "loss" for play in examined.plays for suspect in play.suspects)
            if has_loss and not examined.was_explained:
                examined.was_explained = True
                self._explain_loss(examined.plays[0].experiment)
        except BaseException:
            self.settle(examined)
            raise
        examined.seconds += boot_s() - began_s
        for finding in new:
            self._found(finding)

    def _play_first(self, experiment: Experiment) -> list[Analysis]:
        if experiment.at_commits:
            plays = self._play_undisturbed(experiment, self._first_wait_s(experiment))
            if not plays[-1].trouble:
                return plays
            # As with TLS, which hides the commits.
            self._runner.sandbox.say(f"playing {experiment.name} on all responses: {plays[-1].trouble}")
            experiment = experiment.on_all_responses()
        return self._play(experiment, self._first_wait_s(experiment))

    def _further_play(self, examined: Examined) -> FurtherPlay | None:
        plays = examined.plays
        first, latest = plays[0].experiment, plays[-1]
        lasting = [record for record in records_of(plays) if record.best.suspect.lasting and record.is_finding()]
        if lasting:
            return None  # a project that stays broken would leave the same gap
        if not (examined.was_lengthened or without_a_list(plays)) and (why := self._findings.too_few_writes(plays)):
            round_trips = self._layout.round_trips.get((first.caller, first.service), 0.0)
            if longer := with_enough_writes(latest, round_trips):
                return FurtherPlay("more writes", longer, why)
        if latest.doubt and needs_replay_for_doubt(plays):
            return FurtherPlay("recovery", latest.experiment, latest.doubt.why)
        if not examined.was_replayed_for_writes and (why := unchecked_writes(plays)):
            return FurtherPlay("checked writes", first, why)
        return None

    def _has_time(self) -> bool:
        return self._turns.has_time() and boot_s() < self._until_s

    def _has_time_for(self, experiment: Experiment) -> bool:
        planned_s = duration_s(experiment, self._layout, self._runner.timeout_s)
        return self._turns.has_time() and boot_s() + planned_s < self._until_s

    def _confirm_suspects(self, plays: list[Analysis]) -> None:
        """Add further plays, as long as one can confirm or clear a suspect."""
        name = plays[0].experiment.name
        while self._turns.has_time() and (records := self._unsettled(plays)):
            ids = [record.best.suspect.id for record in records]
            self._runner.sandbox.say(f"playing {name} again, to confirm {listed(ids)}")
            plays += self._replay(plays, records)

    def _examine_alerts(self, experiment: Experiment) -> None:
        """Play an experiment on the project's alerts, on a new copy: Prometheus would remember earlier faults."""
        if not self._runner.is_fresh:
            self._runner.mark_dirty()
        self.repair()
        with self._turns.take():
            seen = self._runner.play(experiment, AFTER_S)
        self._runner.mark_dirty()
        with self._turns.result:
            finding = add_grade(self._result, experiment, seen, is_required=self.requires_alerts)
        if finding is not None:
            self._found(finding)

    def _examine_rehearsal(self, experiment: Experiment) -> None:
        """A surge has the machine to itself, since other copies would change what this one sustains."""
        began = boot_s()
        if experiment != UPGRADE_EXPERIMENT:  # which starts the copy afresh by itself
            self.repair(experiment)
        with self._turns.take(Quiet.THROUGHOUT if experiment == SURGE_EXPERIMENT else Quiet.NEVER):
            examination = examine(self._runner, experiment, self._recovery_s)
        self._runner.mark_dirty()
        with self._turns.result:
            if examination.outcome is not None:
                examination.outcome.seconds = round(boot_s() - began, 1)
                self._result.experiments.append(examination.outcome)
            for gap in examination.gaps:
                self._result.leave_untested(gap)
            for finding in examination.findings:
                self._result.add(finding)
        for finding in examination.findings:
            self._found(finding)

    def repair(self, experiment: Experiment | None = None) -> bool:
        """Replace the copy if a play has dirtied more of it than ``experiment`` can do without. True if it has."""
        needs_everything = experiment is not None and not experiment.uses_client(self._layout)
        with self._turns.take():
            if self._unverified and needs_everything and not self._runner.is_dirty:
                self._unverified = False
                if not self._runner.works():
                    self._runner.mark_dirty()
            if not self._runner.is_dirty:
                return False
            self._unverified = False
            self._runner.make_usable()
        return True

    def _may_have_missed_a_loss(self, plays: Sequence[Analysis]) -> bool:
        latest = plays[-1]
        experiment = latest.experiment
        if latest.trouble or latest.unchecked_writes or self._findings.fails_with("loss", plays):
            return False
        if (known := self._loss_of(experiment)) is not None and not known.accepted:
            return False
        if latest.seen.writes is not None and latest.seen.writes.lost:
            return False  # the store's own client has settled it
        if unsafe_settings(experiment, self._layout):
            return len(plays) < CUTS_MAX
        return experiment.is_test_of_journeys(self._layout) and len(plays) < CUTS_UNDER_JOURNEYS

    def _cut_often_enough(self, experiment: Experiment, plays: list[Analysis]) -> None:
        """Add further power cuts to ``plays``, or else a gap."""
        while self._may_have_missed_a_loss(plays):
            latest, obstacle = plays[-1], "--budget has ended"
            if self._turns.has_time():
                plays += self._cut_again(experiment)
                obstacle = plays[-1].trouble or plays[-1].unchecked_writes
            if obstacle and not self._findings.fails_with("loss", plays):
                why = f"{experiment.name} was not played often enough to show a rare loss: {obstacle}"
                latest.untested.append(Untested(f"untested:{experiment.name}", why, blocks=True))
                return

    def _cut_again(self, experiment: Experiment) -> list[Analysis]:
        """A store may sync ten times a second, which is sooner than most applications answer. So it gets a slow disk,
        where the host can make one."""
        self._runner.sandbox.say(f"playing {experiment.name} again, since one cut may miss a loss")
        if experiment.is_test_of_journeys(self._layout) and self._layout.store_of(experiment.service) is not None:
            plays = self._play_undisturbed(experiment._replace(slow_disk=True), self._recovery_s)
            if not plays[-1].trouble:
                return plays
            self._runner.sandbox.say(f"playing {experiment.name} without a slow disk: {plays[-1].trouble}")
        return self._play(experiment, self._recovery_s)

    def _loss_of(self, experiment: Experiment) -> Finding | None:
        with self._turns.result:
            return self._findings.known(Suspect(loss_id(experiment), "", ()), experiment)

    def _unsettled(self, plays: Sequence[Analysis]) -> list[Record]:
        return [record for record in self._new_suspects(plays) if record.needs_replay()]

    def _new_suspects(self, plays: Sequence[Analysis]) -> list[Record]:
        with self._turns.result:
            records = records_of(plays)
            return [record for record in records if not self._findings.known(record.best.suspect, plays[0].experiment)]

    def _full_wait_s(self, experiment: Experiment) -> float:
        store = self._layout.store_of(experiment.service)
        if store is not None and experiment.fault == "disk-full":
            return self._recovery_s + stores.client_of(store.kind).disk_retry_s
        return self._recovery_s

    def _first_wait_s(self, experiment: Experiment) -> float:
        """How long to wait for recovery at first. A play that recovers sooner ends sooner."""
        with self._turns.result:
            # Writes can be checked only once the store is back.
            if experiment.writes or not self._findings.stays_broken_after(experiment):
                return self._full_wait_s(experiment)
            slowest_s = max((outcome.recovery_s or 0.0 for outcome in self._result.experiments), default=0.0)
        short_s = SHORT_WAIT_S if experiment.service else 2 * SHORT_WAIT_S
        return min(self._recovery_s, round(short_s + slowest_s))

    def _analyse(self, experiment: Experiment, seen: Observation) -> Analysis:
        return Analysis(experiment, self._layout, seen, self._runner.timeout_s, self._full_wait_s(experiment))

    def _play(self, experiment: Experiment, recovery_s: float) -> list[Analysis]:
        """Play on a copy that works; if that proves nothing, once more, and then on a new one. Returns what counts."""
        excused: list[Excused] = []
        why_replaced = ""
        for attempt in range(3):
            follows_writes = self._unverified
            *earlier, analysis = self._play_undisturbed(experiment, recovery_s)
            excused += analysis.excused
            if not analysis.trouble:
                break
            seen = analysis.seen
            # What the load has used up may be counted in the template's data, and no proof tries a locustfile.
            doubts_clones = analysis.is_refused or (seen.has_not_begun and seen.is_first and seen.is_on_a_clone)
            if doubts_clones:
                self._runner.origin.give_up()
            if attempt > 0 or follows_writes or (doubts_clones and seen.is_first):
                self._runner.mark_dirty()
            if not self._has_time():
                break
            self._runner.sandbox.say(f"this run of {experiment.name} proved nothing: {analysis.trouble}")
            if attempt == 1 and not (analysis.is_refused or analysis.seen.is_first):
                why_replaced = f"the copy had to be replaced for {experiment.name}: {analysis.trouble}"
        if why_replaced and not analysis.trouble:
            # An earlier fault may have had a late effect, which the new copy hides.
            with self._turns.result:
                self._result.untested.append(Untested(f"untested:before:{experiment.name}", why_replaced, blocks=True))
        analysis.excused = excused
        return [*earlier, analysis]

    def _play_undisturbed(self, experiment: Experiment, recovery_s: float) -> list[Analysis]:
        """Play once; and if the other copies may have caused what that shows, once more without them."""
        analysis = self._play_once(experiment, recovery_s)
        if self._quiet is Quiet.THROUGHOUT or not self._turns.are_shared:
            return [analysis]
        if analysis.trouble or (analysis.doubt and not analysis.suspects):
            self._quiet = Quiet.THROUGHOUT if analysis.seen.host.crowded else self._quiet
            return [analysis]
        suspects = [record.best.suspect for record in self._new_suspects([analysis])]
        needed = Quiet.UNDER_LOAD if all(suspect.kind in OF_REQUESTS for suspect in suspects) else Quiet.THROUGHOUT
        if needed is self._quiet:
            return [analysis]
        if not excuses.may_be_a_neighbours(suspects, analysis.seen):
            if any(suspect.kind in TIMED for suspect in suspects):
                self._quiet = needed  # for the play that is to confirm it
            return [analysis]
        if not self._turns.has_time():
            analysis.trouble = f"--budget has ended before it could be played without other copies. {suspects[0].what}"
            return [analysis]
        self._quiet = needed
        self._runner.sandbox.say(f"playing {experiment.name} again while the other copies wait")
        # Others go on once its load has ended, so what it shows after that may need yet another play.
        *between, again = self._play_undisturbed(experiment, recovery_s)
        repeated = {suspect.id for suspect in again.suspects}
        if all(suspect.id in repeated for suspect in suspects):
            return [analysis, *between, again]
        for suspect in suspects:
            if suspect.id in repeated:
                continue
            ruling = excuses.ruling_on_absence_when_alone(suspect)
            again.excused += ruling.record(suspect.what)
            if ruling.effect is Effect.LEAVES_OPEN:
                why = f"seen only beside other copies, which kept the processors busy: {suspect.what}"
                again.untested.append(Untested(f"untested:{suspect.id}", why, blocks=True))
        # What both plays show has been seen twice, whatever else the other copies have caused.
        analysis.suspects, analysis.doubt = [one for one in suspects if one.id in repeated], None
        return [analysis, *between, again] if analysis.suspects else [*between, again]

    def _play_once(self, experiment: Experiment, recovery_s: float) -> Analysis:
        if self.repair(experiment):
            self._runner.sandbox.say(f"playing {experiment.name} on the new copy")
        with self._turns.take(self._quiet) as set_busy:
            analysis = self._analyse(experiment, self._runner.play(experiment, recovery_s, set_busy=set_busy))
        if analysis.suspects:
            self._runner.add_log_files(analysis.seen)
        if analysis.seen.has_left_a_fault or (not analysis.trouble and analysis.dirties_the_copy):
            self._runner.mark_dirty()
        self._unverified |= experiment.writes
        return analysis

    def _replay(self, plays: Sequence[Analysis], records: Sequence[Record]) -> list[Analysis]:
        """Play again, and for long enough if a play was too short for a suspect."""
        experiment, suspects = plays[-1].experiment, [record.best.suspect for record in records]
        if experiment.fault == "response-lost":  # it may last minutes, so no longer than it took to raise them all
            experiment = max((record.sightings[0].play for record in records), key=plays.index).experiment
        too_short = [suspect for suspect in suspects if not suspect.conclusive]
        if any(suspect.kind == "hang" for suspect in too_short):
            experiment = experiment._replace(longer_s=experiment.longer_s + self._runner.timeout_s)
        if not any(suspect.lasting for suspect in suspects):
            return self._play(experiment, self._first_wait_s(experiment))
        return self._play(experiment, self._full_wait_s(experiment))

    def _explain_loss(self, experiment: Experiment) -> None:
        """Add the store's unsafe settings to its finding, and if a client can show it, what the safe ones change."""
        finding, store = self._loss_of(experiment), self._layout.store_of(experiment.service)
        unsafe = unsafe_settings(experiment, self._layout)
        if finding is None or store is None or not unsafe:
            return
        safe = [stores.made_safe(store.kind, setting) for setting in unsafe]
        has = f"{experiment.service} has {listed(unsafe)}."
        if not finding.detail:
            finding.detail = has
            finding.remedy = f"Set {listed(safe)}. {finding.remedy}".strip()
        # A journey writes too seldom to show that nothing is lost.
        if experiment.uses_client(self._layout) and self._turns.has_time():
            with self._turns.take():
                finding.detail = f"{has} {self._try_settings(experiment, store, safe)}"

    def _try_settings(self, experiment: Experiment, store: Store, safe: list[str]) -> str:
        """Play again with the settings that sync every write, and say what that changed."""
        self._runner.sandbox.say(f"playing {experiment.name} again with {listed(safe)}")
        try:
            if not self._restart_safely(experiment.service, store):
                return f"Its start script does not let the audit try {listed(safe)}."
        except Interrupted:
            raise
        except Exception as error:  # each driver has its own
            return f"Trying {listed(safe)} failed: {self._runner.sandbox.project.redact(str(error))}"
        finally:
            self._runner.mark_dirty()  # it no longer has the user's settings
        again = self._analyse(experiment, self._runner.play(experiment, self._recovery_s))
        if again.seen.writes is None:
            return f"The run with {listed(safe)} proved nothing."
        with self._turns.result:
            outcome = self._findings.record(again)
        outcome.name = f"{experiment.name}:safe"
        outcome.settings = safe
        return f"With {listed(safe)}, {again.seen.writes.summary}."

    def _restart_safely(self, name: str, store: Store) -> bool:
        """Replace the copy by one whose store syncs every write. Returns whether that worked."""
        sandbox = self._runner.sandbox
        container = sandbox.containers()[name][0]
        command = stores.safe_command(store.kind, container.command)
        self._runner.restart({name: command} if command else {})
        if connect(sandbox, name, store).persistence().unsafe:
            connect(sandbox, name, store).sync_every_write()
        # A new connection, because some settings apply only to later sessions.
        return not connect(sandbox, name, store).persistence().unsafe
