"""Rehearses a drill's incidents on a private copy, with a scripted player in the place of people."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import count
from pathlib import Path
from typing import Any, NamedTuple

from blackstart._shared.background import in_background
from blackstart.errors import InputError, Interrupted, PlatformError
from chaos.drills.draw import Proof
from chaos.engine.drill.options import DrillOptions
from chaos.engine.environment import Environment, Handover
from chaos.engine.game import GameDay
from chaos.engine.stop import StopRequest, signals, thread_crashes
from chaos.engine.system import RunOptions
from chaos.planning.prepare import Prepared
from chaos.planning.series import unroll
from chaos.playbook import Playbook
from chaos.playbook.actions import OneOfAction, lasts_until_mitigated
from chaos.playbook.drill import ComposeStep, RollBackStep
from chaos.playbook.model import Expect
from chaos.playbook.probes import Hypothesis
from chaos.systems.journeys import read_journeys
from chaos.systems.subject import ResolvedTargets
from reports.judges.harm.work import is_work
from reports.rundir import Event, Verdict
from reports.rundir.clock import boot_s

WELL_FOR_S = 6.0
HARM_S = 30.0
"""An incident must hurt within this time."""
LASTING_S = 2 * WELL_FOR_S
"""And it must outlast a start of the project by so much: a deployment hurts for a while even if it is sound."""
RELAPSE_MARGIN = 1.5
RESTART_S = 10.0
"""The least time that a project gets to come back after a restart."""
REPAIR_S = 45.0
CATCHING_UP = 3
"""Workers get so many times their journey's ``within`` to work off what has piled up in an incident."""
FAULT_S = 900.0
LOOK_S = 0.2
RESTARTS = (
    ComposeStep(compose=["restart", "--timeout", "3"]),
    ComposeStep(compose=["up", "-d", "--force-recreate", "--timeout", "3"]),
)

Steps = Sequence[ComposeStep | RollBackStep]


class ScriptedPlayer:
    """Follows one play of a drill by its events, and takes steps on its copy."""

    def __init__(self, handover: Handover, well_for_s: float, within_s: float = 0.0) -> None:
        """``within_s`` is how long work may take before it is overdue."""
        self._harm_s = HARM_S + within_s
        self._catching_up_s = CATCHING_UP * within_s
        self.start_s = handover.start_s
        self._well_for_s = well_for_s
        self.problem = ""
        """Why a step has failed."""
        self.gives_up = threading.Event()
        self._handover = handover
        self._seen: set[str] = set()
        self._awaited_routes: list[str] = []
        self._is_over = False

    def hear(self, event: Event) -> None:
        if event["event"] in ("fault", "incident"):
            self._seen.add(event["state"])
        if event["event"] == "awaited":
            self._awaited_routes = [*event["harmed"], *event["unknown"]]
        self._is_over |= event["event"] == "phase" and event["phase"] in ("steady-after", "rollback")

    def awaits(self, states: Sequence[str], limit_s: float) -> bool:
        """Wait for an event of the fault or the incident, but not beyond the method."""
        deadline_s = boot_s() + limit_s
        while self._seen.isdisjoint(states) and boot_s() < deadline_s and not self._is_over:
            self._is_over |= self.gives_up.wait(LOOK_S)
        return not self._seen.isdisjoint(states)

    def meets_harm(self) -> bool:
        return self.awaits(["confirmed", "not-confirmed", "mismatch"], FAULT_S) and self.awaits(["harm"], self._harm_s)

    def cures_with(self, steps: Steps, patience_s: float) -> bool:
        assert self._handover.take is not None
        self.problem = ""
        for step in steps:
            if self._is_over or self.gives_up.is_set():
                return False
            try:
                self._handover.take(step)
            except PlatformError as error:  # a service that it awaits may stay unhealthy, and yet the load recovers
                self.problem = error.message
        if self.awaits(["mitigated"], patience_s + self._well_for_s):
            return True
        return all(map(is_work, self._awaited_routes)) and self.awaits(["mitigated"], self._catching_up_s)


class Outcome(NamedTuple):
    """The result of one play of a rehearsal."""

    verdict: Verdict
    has_recovered: bool
    """Whether the load was healthy at the end."""
    player: ScriptedPlayer

    @property
    def trouble(self) -> str:
        """Why the play says nothing about the incident's repair; empty if it does."""
        verdict = self.verdict
        if any(fault.effect in ("not-confirmed", "mismatch") for fault in verdict.faults):
            return f"its fault was not confirmed: {verdict.faults[0].detail}"
        if verdict.incident is None:
            return verdict.why[0]
        return "it hurts nobody" if verdict.incident.harm_s is None else ""

    @property
    def harm_delay_s(self) -> float:
        """From the injection to the first harm, of a play without trouble."""
        assert self.verdict.incident is not None
        return max(0.0, (self.verdict.incident.harm_s or 0.0) - (self.verdict.faults[0].injected_s or 0.0))


def seeds_of(playbook: Playbook) -> list[int]:
    """For each incident that a drill can draw, a seed that draws it."""
    drawn = [action for action in playbook.method if isinstance(action, OneOfAction)]
    wanted = {_fault_of(one) for one in drawn[0].faults} if drawn else {""}
    seeds: dict[str, int] = {}
    for seed in count():
        (fault,) = filter(lasts_until_mitigated, unroll(playbook, [], seed).method)
        seeds.setdefault(_fault_of(fault), seed)
        if len(seeds) == len(wanted):
            break
    return list(seeds.values())


def _within_s(prepared: Prepared) -> float:
    """The longest time that a journey gives its work."""
    subject = prepared.subject
    if not isinstance(subject, ResolvedTargets) or subject.targets.load is None:
        return 0.0
    files = read_journeys(subject.targets.load, prepared.topology_path.parent)
    return max((file.journey.read.within for file in files.values()), default=0.0)


def _fault_of(action: Any) -> str:
    return str(action.model_dump_json(exclude={"at", "name"}))


class Rehearsal:
    """Proves the incidents of drills, one after the other on one private copy. ``say`` is told each step."""

    def __init__(self, environment: Environment, values: Sequence[str], out: Path, say: Callable[[str], None]) -> None:
        self._environment = environment
        self._values = values
        self._out = out
        self._say = say
        self._is_used = False

    def prove(self, playbook: Path, seed: int) -> Proof:
        """Raises :class:`Interrupted`."""
        proof = Proof(name=playbook.stem)
        try:
            outcome = self._prove_harm_and_undo(proof, playbook, seed)
            if not proof.problem:
                # A fault that is slow to hurt, such as a full disk, is as slow to hurt again after a restart.
                self._prove_repairs(proof, playbook, seed, WELL_FOR_S + RELAPSE_MARGIN * outcome.harm_delay_s)
        except InputError as error:
            proof.problem = f"it cannot be played: {error.message}"
        return proof

    def _prove_harm_and_undo(self, proof: Proof, playbook: Path, seed: int) -> Outcome:
        def wait(player: ScriptedPlayer) -> None:
            if player.meets_harm():
                player.awaits(["mitigated"], player.start_s + LASTING_S)

        self._start_afresh()
        prepared = self._prepare(playbook, seed)
        proof.name = next(action.name for action in prepared.plan.actions)
        self._say("injecting it, and undoing it")
        outcome = self._play(proof, prepared, wait)
        incident = outcome.verdict.incident
        if incident is not None and outcome.verdict.faults[0].effect == "confirmed":
            proof.hurts = incident.harm_s is not None and incident.mitigated_s is None
        if outcome.trouble:
            proof.problem = outcome.trouble
        elif not proof.hurts:
            proof.problem = "it ends without any repair"
        else:
            proof.undo_works = outcome.has_recovered and outcome.verdict.ended == "completed"
            if not proof.undo_works:
                proof.problem = outcome.verdict.stop_reason or "the load does not recover after its undo"
        return outcome

    def _prove_repairs(self, proof: Proof, playbook: Path, seed: int, well_for_s: float) -> None:
        prepared = self._prepare(playbook, seed, well_for_s)
        solution = prepared.playbook.drill_settings.solution

        def solve(player: ScriptedPlayer) -> None:
            self._say("following its solution")
            player.cures_with(solution, max(REPAIR_S, 2 * player.start_s))

        def restart_and_solve(player: ScriptedPlayer) -> None:
            if not player.meets_harm():
                return
            self._say("restarting everything")
            patience_s = max(RESTART_S, player.start_s)
            proof.restart_cures = any(player.cures_with([step], patience_s) for step in RESTARTS)
            if solution and not proof.restart_cures:
                solve(player)

        def only_solve(player: ScriptedPlayer) -> None:
            if player.meets_harm():
                solve(player)

        outcome = self._play(proof, prepared, restart_and_solve, verifies=True)
        if outcome.trouble:
            proof.problem = f"in a second run, {outcome.trouble}"
            return
        if not solution:
            return
        # The restarts may have done the solution's work, or damage for which it must not be blamed.
        if proof.restart_cures or outcome.verdict.verdict != "passed":
            if outcome.verdict.verdict != "passed":
                self._start_afresh()
            outcome = self._play(proof, self._prepare(playbook, seed, well_for_s), only_solve, verifies=True)
        proof.solution_works = outcome.verdict.verdict == "passed"
        if not proof.solution_works:
            proof.problem = f"its solution does not pass: {outcome.player.problem or outcome.verdict.why[0]}"

    def _start_afresh(self) -> None:
        if self._is_used:
            self._say("starting the copy afresh")
            self._environment.start_afresh()
        self._is_used = False

    def _prepare(self, playbook: Path, seed: int, well_for_s: float = WELL_FOR_S) -> Prepared:
        """The drill without its waits and without the limits that are meant for people."""
        prepared = self._environment.prepare(str(playbook), seed, self._values, shared=True)
        written, plan = prepared.playbook, prepared.plan
        changes = {
            "drill": written.drill_settings.model_copy(update={"well_for": well_for_s, "hidden": False}),
            "expect": Expect(),
            "steady_state_hypothesis": Hypothesis(within=REPAIR_S + CATCHING_UP * _within_s(prepared)),
            "safety": written.safety.model_copy(update={"max_duration": 2 * FAULT_S}),
        }
        faults = [action for action in plan.actions if action.kind != "human"]
        actions = tuple(action._replace(start_s=0.0, end_s=FAULT_S) for action in faults)
        plan = plan._replace(actions=actions, method_s=FAULT_S, after_s=1.0)
        return replace(prepared, playbook=written.model_copy(update=changes), plan=plan)

    def _play(
        self, proof: Proof, prepared: Prepared, script: Callable[[ScriptedPlayer], None], *, verifies: bool = False
    ) -> Outcome:
        self._is_used = True
        if not verifies:
            verify = prepared.playbook.verify.model_copy(update={"logical": "none"})
            prepared = replace(prepared, playbook=prepared.playbook.model_copy(update={"verify": verify}))
        stop = StopRequest()
        with thread_crashes(stop), signals(stop, at_once=True), self._environment.handed_over() as handover:
            player = ScriptedPlayer(handover, prepared.playbook.drill_settings.well_for, _within_s(prepared))

            def act(_: threading.Event) -> None:
                try:
                    script(player)
                finally:
                    player.gives_up.set()

            drill = DrillOptions(witness=handover.witness, is_time_up=player.gives_up.is_set)
            game = self._environment.game_day(
                prepared, RunOptions(out=self._out, drill=drill), stop, player.hear, lambda *_: None
            )
            recovery = Recovery(game)
            game.is_also_steady = recovery.look
            with in_background(act, "player"):
                try:
                    verdict = game.play()
                finally:
                    player.gives_up.set()
        if stop.ended == "interrupted" or stop.hurry.is_set():
            raise Interrupted(stop.reason)
        proof.runs.append(game.run.path.name)
        return Outcome(verdict, recovery.is_complete, player)


class Recovery:
    """Tells whether the load of a play is healthy once its fault has been undone."""

    def __init__(self, game: GameDay) -> None:
        self._game = game
        self.is_complete = False

    def look(self) -> bool:
        incident = None if self._game.method is None else self._game.method.incident
        self.is_complete = incident is not None and incident.is_mitigated()
        return self.is_complete or (incident is not None and not incident.has_hurt)
