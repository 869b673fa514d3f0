"""The method of a game day: each action is scheduled, checked against the blast radius, verified and reverted.

An action is a generator that yields the times at which it resumes. The system's scheduler runs it in a thread on real
time, or cooperatively on virtual time. Injections are serialized, so that the guard sees all active faults. Reverts are
not, because booting a zone takes seconds and must not delay the next action on other nodes.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Mapping, Sequence
from dataclasses import replace
from functools import partial, reduce
from typing import Any, NamedTuple

from blackstart._shared import timekeeping
from blackstart._shared.phrases import listed, named
from blackstart.capabilities import Damage
from blackstart.change import Effect
from blackstart.errors import FaultRefused, InputError, PlatformError, TargetChanged
from blackstart.fault import Spec
from blackstart.nodes import ALL, NOTHING, Disturbance, GroupView, NodeRef
from chaos.actions import Planned, system_actions, with_added
from chaos.engine.corruption import CorruptionLedger
from chaos.engine.drill.incident import IncidentWatch
from chaos.engine.pause import MethodPause
from chaos.engine.stop import StopRequest
from chaos.engine.system import Ask, Clock, Injection, Lingering, Scheduler, Targets, Work, is_refusal
from chaos.engine.view import View
from chaos.errors import NotThere
from chaos.faults.registry import faults
from chaos.planning.guard import BeyondBudget, assess, enforce, hurt, unreported_groups
from chaos.planning.plan import RunPlan, disturbance, pairs_of, patience_of, resolve_anew, resolve_late, to_guard
from chaos.playbook.actions import FaultAction, held_until, lasts_until_new_leader, moment_of
from chaos.playbook.model import Playbook
from chaos.playbook.moments import Moment
from chaos.playbook.rehearsals import ON_A_COPY
from reports.rundir.clock import boot_s
from reports.rundir.events import Emit
from reports.rundir.vocabulary.game_days import FaultEvent, FaultState

BUDGET_POLL_S = 0.4
ALARM_POLL_S = 0.25
OVER_POLL_S = 0.5
MOMENT_POLL_S = 0.05
CUE_POLL_S, CUE_WAIT_S = 0.001, 2.0
ATTEMPTS_MAX = 4
OVERRUN_MIN_S = 0.001
LOSS_UNSEEN_S = 2.0
"""How long the view may take to show what a node lacks that has returned without its data."""


class NoTargets(InputError):
    """The action's target set is empty. Nothing was injected."""


class ActiveFault(NamedTuple):
    """An active fault and its impact on the cluster."""

    action: Planned
    fault: Injection
    harm: Disturbance


class Method:
    """Runs a playbook's actions, injecting and reverting faults. With ``explain``, logs each action's impact."""

    def __init__(
        self,
        playbook: Playbook,
        plan: RunPlan,
        targets: Targets,
        ledger: CorruptionLedger,
        clock: Clock,
        emit: Emit,
        stop: StopRequest,
        ask: Ask | None = None,
        *,
        explain: bool = True,
    ) -> None:
        self.playbook = playbook
        self.plan = plan
        self.nodes = list(targets.nodes)
        self.watch = targets.watch
        self.faults = targets.faults
        self.active_harm = targets.active_harm
        self.ledger = ledger
        self.clock = clock
        self.emit = emit
        self.stop = stop
        self.ask = ask
        self.explain = explain
        self.active: dict[int, ActiveFault] = {}
        """By action number, in order of injection."""
        self.finished: set[int] = set()
        """Numbers of the actions that are over."""
        self.pause = MethodPause(None, clock, emit)
        self.procedures = targets.procedures
        self.watch_for = targets.watch_for
        self._placement = targets.placement
        self._is_over = targets.is_over
        self.is_firing: Callable[[str], bool | None] = lambda name: None
        self.permit: Callable[[], None] = lambda: None
        """Raises ``InputError`` if nothing may be disturbed now."""
        self._proceeding: set[int] = set()
        self.incident: IncidentWatch | None = None
        """Set for a drill."""
        self.last_injection_s: float | None = None
        self._turn = timekeeping.lock()
        self._unconfirmed: set[int] = set()
        self._reverting: dict[int, Planned] = {}
        self._overruns_s: dict[int, float] = {}
        """By action, how much later than planned its fault was in place, and so ends."""
        self._ended_losses: list[tuple[float, Disturbance]] = []
        """The time at which each ended, and its harm."""

    def preflight(self) -> None:
        """Check that every fault is supported and that the schedule stays within the blast radius.

        Raises before anything is changed. Targets that are resolved late (leaders) are checked at injection, when all
        others are checked again.
        """
        for action in self.plan.actions:
            if action.kind in self.procedures:
                self.procedures[action.kind].prepare(action)
            elif action.kind != "human":
                self.faults.preflight(action.kind, Spec(action.name, action.targets, action.options))
        for action, total in to_guard(self.plan, self.playbook, self.nodes):
            if action.kind not in ("human", *ON_A_COPY):
                self._guard(action, total)

    def play(self, scheduler: Scheduler) -> None:
        """Run all actions; return when all faults are reverted.

        Raises :class:`~chaos.engine.stop.Stopped` if a stop was requested, leaving active faults to :meth:`heal_rest`.
        """
        began = self.clock.now()
        work = [self._guarded(action, began) for action in self.plan.actions]
        scheduler.carry_out(work or [self._idle(began + self.plan.method_s)])
        self.stop.check()

    def heal_rest(self) -> list[str]:
        """Revert all active faults, newest first. Returns a message for each failure."""
        self.faults.close()
        problems = [self._heal(number) for number in reversed(list(self.active))]
        return [problem for problem in problems if problem is not None]

    def _idle(self, end_s: float) -> Work:
        """The method of a control, which has no action."""
        yield end_s

    def _guarded(self, action: Planned, began: float) -> Work:
        try:
            yield from self._carry_out(action, began)
        except InputError as error:
            # Beyond the budget, or an empty target set: the plan cannot be followed, and nothing was broken.
            self._event(action, "refused", str(error))
            self.stop.request("aborted", str(error))
        except Exception as error:
            self._event(action, "failed", f"{type(error).__name__}: {error}")
            self.stop.request("error", f"'{action.name}' could not be carried out: {error}")

    def _carry_out(self, action: Planned, began: float) -> Work:
        moved_s = yield from self.pause.until(began + action.start_s)
        if delay_s := (yield from self._await_overruns(action)):
            began += delay_s
            moved_s = yield from self.pause.until(began + action.start_s)
        if action.kind == "human":
            self._ask_person(action)
            return
        if action.kind in self.procedures:
            yield from self._proceed(action)
            return
        if self.incident is not None:
            due_s = self.clock.now()
            yield from self.incident.await_calm(action.targets)
            began += self.clock.now() - due_s
        moment = moment_of(self.playbook.method[action.number])
        if moment is not None:
            due_s = self.clock.now()
            if not (yield from self._await_moment(action, moment)):
                why = f"it waited {moment.within:g} s in vain until {moment.in_words()}"
                if moment.otherwise != "inject":
                    self._skip(action, why, is_allowed=moment.otherwise == "skip" or action.optional)
                    return
                self.emit("note", text=f"'{action.name}' is due all the same: {why}")
            began += self.clock.now() - due_s
        yield from self._strike(action, began, moved_s, delay_s)

    def _proceed(self, action: Planned) -> Work:
        self.permit()
        self._proceeding.add(action.number)
        for wait_s in self.procedures[action.kind].play(action, self._turn, self._under_fault):
            yield self.clock.now() + wait_s
        self._proceeding.remove(action.number)

    def is_disturbing(self) -> bool:
        return bool(self.active or self._reverting or (self._proceeding and not self.stop.requested))

    def _await_overruns(self, action: Planned) -> Generator[float, None, float]:
        """By how much the faults that were planned to end before an action begins will end later, once they are in."""
        ended = [one for one in self.plan.actions if one.start_s < action.start_s and one.end_s <= action.start_s]
        earlier = [one.number for one in ended if self._has_fixed_time(one)]
        while any(number not in self._overruns_s and number not in self.finished for number in earlier):
            yield self.clock.now() + MOMENT_POLL_S
        overrun_s = max((self._overruns_s.get(number, 0.0) for number in earlier), default=0.0)
        return overrun_s if overrun_s > OVERRUN_MIN_S else 0.0

    def _has_fixed_time(self, action: Planned) -> bool:
        """Whether an action is a fault that waits for nothing."""
        if action.kind == "human" or action.kind in self.procedures:
            return False
        return not (patience_of(action, self.playbook) or moment_of(self.playbook.method[action.number]))

    def _await_moment(self, action: Planned, moment: Moment) -> Generator[float, None, bool]:
        assert self.watch_for is not None  # or the plan would have been refused
        has_come = self.watch_for(moment)
        limit_s = self.clock.now() + moment.within
        while not has_come():
            if self.clock.now() >= limit_s:
                return False
            yield self.clock.now() + MOMENT_POLL_S
        self.emit("note", text=f"'{action.name}' is due: {moment.in_words()}", moment_of=action.name)
        return True

    def _skip(self, action: Planned, why: str, *, is_allowed: bool = True) -> None:
        self._event(action, "skipped" if is_allowed else "not-confirmed", why)
        self.finished.add(action.number)

    def _strike(self, action: Planned, began: float, moved_s: float, delay_s: float) -> Work:
        """Inject a fault as soon as there is room for it, and what it aims at. Hold it, and revert it."""
        patience_s = patience_of(action, self.playbook)
        while not action.optional and self._is_reverting(action.targets):
            yield self.clock.now() + MOMENT_POLL_S
        while True:
            try:
                with self._turn:
                    if self.stop.requested:
                        return
                    self._wait_alone(action)
                    self._wait_for_power(action)
                    self.permit()
                    standing = self._inject_optional(action) if action.optional else self.inject(action, _id(action))
                    injected_s = self.clock.now()
                    self._overruns_s[action.number] = delay_s + injected_s - (began + moved_s + action.start_s)
                    if action.optional:  # nobody has planned that the next fault leaves this one time to be seen
                        self.verify(standing)
                break
            except NoTargets as error:  # on-empty: skip
                self._skip(action, str(error))
                yield began + moved_s + action.end_s
                return
            except (BeyondBudget, NotThere) as error:
                late = self.clock.now() >= began + moved_s + action.start_s + patience_s
                may_be_left_out = action.optional or (action.kind == "power-off" and patience_s > 0)
                if late and may_be_left_out and isinstance(error, BeyondBudget):
                    self._skip(action, str(error))
                    return
                if late or not patience_s:
                    raise
            yield self.clock.now() + BUDGET_POLL_S
            if self.pause.look() != moved_s:
                moved_s = yield from self.pause.until(began + action.start_s)
        # A fault keeps its length, however long it has waited, or its injection has taken.
        end = injected_s + action.end_s - action.start_s
        if not action.optional:
            self.verify(standing)
        if self.incident is not None:
            yield from self._play_incident(self.incident, standing, end)
            return
        if not standing.fault.damage:  # damage is instantaneous, and the database must repair it
            yield from self._hold(action, end)
        self._heal(action.number)

    def _is_reverting(self, targets: Sequence[str]) -> bool:
        """Whether a fault on one of them is being undone. A node that still boots, say, cannot take the next."""
        return any(not set(one.targets).isdisjoint(targets) for one in list(self._reverting.values()))

    def _inject_optional(self, planned: Planned) -> ActiveFault:
        """Inject a fault into nodes that have no other. Raises :class:`BeyondBudget` if that is not possible now."""
        busy = self._under_fault()
        free = [node for node in self.nodes if node.name not in busy]
        try:
            action = resolve_late(planned, self.playbook, free, self.plan.seed, self.watch.view.group_views())
        except InputError:
            raise BeyondBudget(f"'{planned.name}' has no target that is free of faults") from None
        if taken := sorted(busy.intersection(action.targets)):
            raise BeyondBudget(f"'{action.name}' cannot begin: {taken[0]} has another fault")
        try:
            return self.inject(action._replace(late=False), _id(action))
        except FaultRefused as error:  # its target is still off, say
            if action.number in self.active:
                raise
            raise BeyondBudget(f"'{action.name}' cannot begin: {error.message}") from None

    def _hold(self, action: Planned, end_s: float) -> Work:
        """Keep a fault until ``end_s``, or until what it waits for."""
        written = self.playbook.method[action.number]
        has_come: Callable[[], bool | None]
        if alarm := held_until(written):
            has_come, came, missed = partial(self.is_firing, alarm), f"{alarm} has fired", f"{alarm} has not fired"
        elif lasts_until_new_leader(written):
            has_come = partial(self._is_replaced, self.active[action.number].action.targets)
            came, missed = "another node leads", "no other node has led"
        elif self._is_over is not None:
            while self.clock.now() < end_s and not self._is_over(self.active[action.number].fault):
                yield min(end_s, self.clock.now() + OVER_POLL_S)
            return
        else:
            yield end_s
            return
        while not has_come() and self.clock.now() < end_s:
            yield min(end_s, self.clock.now() + ALARM_POLL_S)
        is_in_time = bool(has_come())
        text = f"'{action.name}' ends: {came if is_in_time else f'{missed} in time'}"
        if lasts_until_new_leader(written):
            self.emit("note", text=text, failover_of=action.name, ok=is_in_time)
        else:
            self.emit("note", text=text)

    def _is_replaced(self, targets: Sequence[str]) -> bool:
        """Whether other nodes lead all groups to which these belong."""
        theirs = [group for group in self.watch.view.group_views() if not set(group.voters).isdisjoint(targets)]
        return bool(theirs) and all(group.leader not in (None, *targets) for group in theirs)

    def _play_incident(self, incident: IncidentWatch, standing: ActiveFault, end_s: float) -> Work:
        """Keep a drill's fault until it is mitigated and diagnosed, but no longer than its time, and revert it."""

        def on_harm() -> None:
            if _builds_up(standing.action.kind):  # by its end, the players may have removed what would confirm it
                self.verify(standing)

        if standing.action.number in self._unconfirmed:
            incident.call_off()  # the run is invalid already, so nobody should wait for it
        else:
            remains = standing.fault.remains if isinstance(standing.fault, Lingering) else str
            yield from incident.hold(end_s, on_harm, remains)
            yield from incident.await_diagnosis(end_s)  # what is left of the fault is evidence
        incident.witness.ignore(standing.action.targets)
        self._heal(standing.action.number)
        incident.witness.ignore(())
        yield from incident.await_diagnosis()  # the run's end would show the fault
        incident.witness.close()

    def _under_fault(self) -> set[str]:
        struck = {name for standing in list(self.active.values()) for name in standing.action.targets}
        return struck.intersection(node.name for node in self.nodes)

    def _wait_alone(self, action: Planned) -> None:
        """Raise :class:`BeyondBudget` if an action that must run by itself (option ``alone``) cannot start yet."""
        why = not_alone(action, self.plan, self.playbook, self.finished, bool(self.active), self.watch.view)
        if why:
            raise BeyondBudget(f"'{action.name}' timed out waiting: {why}")

    def _wait_for_power(self, action: Planned) -> None:
        """Raise :class:`BeyondBudget` if a target of this power-off is still off from an earlier, delayed one."""
        if action.kind == "power-off" and patience_of(action, self.playbook):
            for other, _, _ in list(self.active.values()):
                if other.kind == action.kind and set(other.targets) & set(action.targets):
                    raise BeyondBudget(f"'{action.name}' timed out waiting: '{other.name}' keeps its target off")

    def inject(self, planned: Planned, fault_id: str) -> ActiveFault:
        """Resolve a fault's targets, check the blast radius of all active faults, and inject. Not thread-safe."""
        view = self.watch.view
        planned = self._where_they_are(planned)
        action = resolve_late(planned, self.playbook, self.nodes, self.plan.seed, view.group_views())
        if not action.targets:
            raise NoTargets(f"'{action.name}' has no targets")
        for attempt in range(ATTEMPTS_MAX):
            harm = disturbance(action, self.playbook, self.nodes, self.plan.seed)
            fault = self.faults.prepare(action.kind, fault_id, self._spec(action, attempt, harm))
            harm = harm.and_also(harm_of(fault.damage, action.options, view))
            self._guard(action, harm.and_also(self._disturbed()))
            standing = self.active[action.number] = ActiveFault(action, fault, harm)
            if fault.damage:
                self.ledger.planned(action.name, action.kind, fault.damage)
            if self.incident is not None:
                self.incident.begin(action.targets)
            self._event(action, "injecting")
            self.last_injection_s = self.clock.now()
            try:
                detail = fault.inject()
            except TargetChanged:
                # Nothing was done: the chosen bytes were rewritten in the meantime.
                del self.active[action.number]
                self.ledger.abandoned(fault.damage)
                continue
            except Exception:
                self._unconfirmed.add(action.number)  # whatever its revert will say
                raise
            self.nodes = with_added(self.nodes, [action])
            self._event(action, "injected", detail, fault.no_path)
            return standing
        raise PlatformError(f"'{action.name}': the chosen bytes were rewritten before all {ATTEMPTS_MAX} attempts")

    def _where_they_are(self, planned: Planned) -> Planned:
        """Choose a fault's targets again if nodes have moved. Raises :class:`InputError`."""
        if self._placement is None:
            return planned
        self.nodes = list(self._placement.nodes())
        # One that is left to chance has had its targets chosen among the nodes without faults.
        if planned.late or planned.optional or self.nodes == list(self.plan.nodes):
            return planned
        anew = resolve_anew(planned, self.playbook, self.nodes, self.plan.seed)
        if anew.targets == planned.targets:
            return planned
        self.emit("note", text=f"nodes have moved, so '{anew.name}' hits {listed(anew.targets) or 'none'}")
        down = disturbance(anew, self.playbook, self.nodes, self.plan.seed).down
        if not self.playbook.safety.unsafe and (why := self._placement.over_budget(down)):
            raise BeyondBudget(f"'{anew.name}' is refused: {why}")
        return anew

    def _disturbed(self) -> Disturbance:
        """The combined impact of this method's faults, other active faults and unrepaired damage."""
        own = [standing.harm for standing in list(self.active.values())]
        own += [harm for ended_s, harm in self._ended_losses if self.clock.now() < ended_s + LOSS_UNSEEN_S]
        return reduce(Disturbance.and_also, [*own, *self.active_harm()], self.ledger.standing())

    def verify(self, standing: ActiveFault) -> Effect:
        """Check that an injected fault took effect, and log the result. An error counts as not confirmed."""
        action, fault, _ = standing
        try:
            effect = fault.verify()
        except Exception as error:
            effect = Effect("not-confirmed", f"it could not be read back: {type(error).__name__}: {error}")
        if effect.state != "confirmed" and not _builds_up(action.kind):
            self._unconfirmed.add(action.number)
        self._event(action, effect.state, effect.detail)
        if fault.damage:
            self.ledger.injected(action.name)
        return effect

    def _spec(self, action: Planned, attempt: int, harm: Disturbance) -> Spec:
        pairs = pairs_of(action, self.playbook, self.nodes, self.plan.seed)
        groups = tuple(self.watch.view.group_views())
        seed = f"{self.plan.seed}/{action.kind}/{action.number}/{attempt}"
        avoid = hurt_groups(self.ledger, groups)
        moment, cue = moment_of(self.playbook.method[action.number]), None
        if moment is not None and moment.event == "acknowledgement":
            cue = partial(self._await_again, moment)
        spec = Spec(action.name, action.targets, action.options, pairs, seed, groups, avoid, harm, cue)
        if (incident := self.incident) is None:
            return spec
        return replace(spec, may_be_repaired=True, was_repaired=lambda: incident.was_mitigated)

    def _await_again(self, moment: Moment) -> None:
        """Preparing a fault takes tenths of a second, in which a store syncs. So it strikes at the next such moment."""
        assert self.watch_for is not None
        has_come = self.watch_for(moment)
        limit_s = boot_s() + CUE_WAIT_S
        while not has_come() and boot_s() < limit_s:
            timekeeping.sleep(CUE_POLL_S)

    def _guard(self, action: Planned, total: Disturbance) -> None:
        """Check the combined impact of faults against the allowed blast radius, using live group membership."""
        view, safety = self.watch.view, self.playbook.safety
        by_name: Mapping[str, NodeRef] = {node.name: node for node in self.nodes}
        silent = frozenset(self.watch.roles) - view.answering
        groups = list(view.group_views())
        if action.kind in faults() and faults()[action.kind].permanent:
            silent |= view.out_of_service
            groups += unreported_groups(action.targets, silent, by_name)
        impact = assess(total.and_also(NOTHING._replace(down=silent, hurt=view.lost)), groups, by_name)
        overridden = enforce(f"'{action.name}'", impact, safety.budget, unsafe=safety.unsafe)
        if not self.explain or (action.late and not action.targets):  # who it disturbs is known only at injection
            return
        lost = ""
        if view.groups:
            lost = f"; {len(impact.quorum_lost)} of {len(view.groups)} groups lose their write quorum"
        zones = named("zone", impact.zones) if impact.zones else "too little to count against the budget of zones"
        if impact.zones and set(impact.zones) <= by_name.keys():  # a node without a declared zone is its own
            zones = ", ".join(impact.zones)
        elif len(action.targets) == 1 and (only := by_name.get(action.targets[0])) and impact.zones == (only.az,):
            zones = f"{only.name} in {zones}"
        self.emit("note", text=f"'{action.name}' disturbs {zones}{lost}")
        for reason in overridden:
            self.emit("note", text=f"'{action.name}': budget overridden by safety.unsafe: {reason}")

    def _heal(self, number: int) -> str | None:
        """Revert one fault. On failure, returns the reason and leaves it active for :meth:`heal_rest` to retry."""
        action, fault, harm = self.active[number]
        lasting = not fault.damage  # for damage, the ledger reports the repair
        if lasting:
            self._event(action, "healing")
        self._reverting[number] = action
        try:
            effect = fault.heal()
        except Exception as error:
            self._event(action, "failed", f"could not be undone: {error}")
            self.stop.request("error", f"'{action.name}' could not be undone: {error}")
            return f"'{action.name}': {error}"
        finally:
            del self._reverting[number]
        if lasting and harm.hurt:
            self._ended_losses.append((self.clock.now(), NOTHING._replace(hurt=harm.hurt)))
        del self.active[number]
        self.finished.add(number)
        if lasting:
            self._event(action, "healed")
        # Only reverting shows whether unsynced data is gone. That does not override a failed first read-back.
        if effect is not None and not (effect.state == "confirmed" and number in self._unconfirmed):
            self._event(action, effect.state, effect.detail, hits=effect.hits)
        return None

    def _ask_person(self, action: Planned) -> None:
        prompt, timeout_s = str(action.options["prompt"]), float(action.options["timeout_s"])
        if self.ask is None:
            self.emit("note", text=f"nobody was asked: {prompt}")
            return
        self.emit("note", text=f"a person is asked: {prompt}")
        answer = self.ask(prompt, timeout_s)
        self.emit("note", text=f"answer: {answer if answer is not None else 'none in time'}")
        if answer is not None and is_refusal(answer):
            self.stop.request("aborted", f"a person answered '{answer.strip()}' to: {prompt}")

    def _event(
        self, action: Planned, state: FaultState, detail: str = "", no_path: Sequence[str] = (), hits: int | None = None
    ) -> None:
        named = list(action.targets)
        event = FaultEvent(name=action.name, fault_kind=action.kind, targets=named, state=state, detail=detail)
        if no_path:
            event["no_path"] = list(no_path)
        if hits is not None:
            event["hits"] = hits
        self.emit("fault", **event)


def _id(action: Planned) -> str:
    return f"f{action.number}"


def not_alone(
    action: Planned, plan: RunPlan, playbook: Playbook, finished: set[int], others_in: bool, view: View
) -> str:
    """Why an action that must run by itself cannot start yet; otherwise the empty string.

    Such are those with the option ``alone``, and a drawn loss of data. Earlier drawn faults may have been delayed, and
    one of them beside the loss would leave no majority that has the data.
    """
    written = playbook.method[action.number]
    if isinstance(written, FaultAction) and action.optional and written.fault.harm() == "lost":
        is_last = all(earlier.number in finished for earlier in plan.actions if earlier.start_s < action.start_s)
        return "" if is_last and not others_in else "an earlier fault has not ended"

    def alone(number: int) -> bool:
        return bool(getattr(playbook.method[number], "alone", False))

    if not alone(action.number):
        return ""
    if any(a.number < action.number and alone(a.number) and a.number not in finished for a in plan.actions):
        return "an earlier action has not ended"
    return "another fault is active" if others_in else "not every group has its voters" if view.lacking else ""


def harm_of(damage: Sequence[Damage], options: Mapping[str, Any], view: View) -> Disturbance:
    """The replicas that a corruption harms. Mode ``helix`` is repairable if each log has its group's history."""
    complete = {group.view.group for group in view.groups if group.log_from_start}
    whole = all(name in complete for one in damage for name in one.groups)
    return hurt(damage, healable=options.get("mode") == "helix" and whole)


def hurt_groups(ledger: CorruptionLedger, groups: Sequence[GroupView]) -> frozenset[str]:
    """Groups that have a damaged replica already."""
    known = ledger.standing().hurt
    return frozenset(
        group.group
        for group in groups
        if any(one.node in group.voters and one.group in (group.group, ALL) for one in known)
    )


def _builds_up(kind: str) -> bool:
    """Whether an action's effect builds up, so that the read-back at its end replaces the one at its start."""
    if kind in system_actions():
        return system_actions()[kind].builds_up
    return kind in faults() and faults()[kind].builds_up
