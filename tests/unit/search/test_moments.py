"""Actions that wait for a moment, may be left out, or run a command."""

from contextlib import suppress
from types import SimpleNamespace

import pytest

from blackstart.change import Effect
from blackstart.errors import PlatformError
from blackstart.fault import Spec
from blackstart.nodes import NOTHING, GroupView, NodeRef
from chaos.engine.method import Method
from chaos.engine.stop import Stopped, StopRequest
from chaos.engine.system import Targets
from chaos.engine.view import View, WatchedGroup
from chaos.nemesis.healing import heal_all
from chaos.nemesis.journal import Journal
from chaos.planning.plan import make_plan
from chaos.planning.random_faults import FaultSpace
from chaos.planning.series import unroll
from chaos.playbook import parse
from chaos.playbook.moments import Moment
from chaos.systems.file import TargetRole
from chaos.systems.health import TargetHealth
from chaos.systems.moments import Moments
from cluster.gameday.simulated.clock import VirtualTime
from cluster.sim.simulation import Simulation
from reports.judges.expectations import Measurements, grade
from reports.rundir import FaultRecord, Plan
from reports.rundir.history import Acknowledgements, HistoryWriter
from tests.helpers.platform.machines import PaperMachine, inject
from tests.helpers.platform.smallest_system import Switch, Switches

NODES = [NodeRef(name, "db", name, "") for name in "abc"]
GROUP = GroupView("db", "db", ("a", "b", "c"), "a")
TARGETS = {"a": "{select: node=a}", "b": "{select: node=b}", "leader": "{select: all, mode: leader-of(db)}"}


def played(*actions, moment_at_s=None, zones=3, **options):
    """Play power-offs with the given fields."""
    method = "".join(f"\n  - {{action: power-off, {action}}}" for action in actions)
    targets = ", ".join(f"{name}: {spec}" for name, spec in TARGETS.items() if f"targets: {name}" in method)
    budget = f"safety: {{budget: {{az: {zones}, quorum-loss: any}}}}"
    playbook = parse(f"title: x\ntargets: {{{targets}}}\n{budget}\nmethod:{method}", "x")
    return play(playbook, moment_at_s, **options)


def play(playbook, moment_at_s, leaders=lambda now_s: "a", events=None):
    """Play on virtual time. Returns when each fault reached a state, and the notes."""
    stop, states, notes = StopRequest(), {}, []
    clock = VirtualTime(Simulation(1), stop)

    def emit(event, **fields):
        if events is not None:
            events.append({"event": event, "t": clock.now(), **fields})
        if event == "fault":
            states[fields["name"], fields["state"]] = round(clock.now(), 1)
        else:
            notes.append(fields["text"])

    def watch_for(moment):
        return lambda: moment_at_s is not None and clock.now() >= moment_at_s

    class Watch:
        roles = ()

        @property
        def view(self):
            return View(frozenset("abc"), (WatchedGroup(GROUP._replace(leader=leaders(clock.now())), True, 0, ""),))

    targets = Targets(NODES, Watch(), Switches(SimpleNamespace(off=[])), watch_for=watch_for)
    ledger = SimpleNamespace(standing=lambda: NOTHING)
    method = Method(playbook, make_plan(playbook, NODES, 1), targets, ledger, clock, emit, stop)
    method.preflight()
    with suppress(Stopped):
        method.play(clock)
    method.heal_rest()
    return states, notes


def test_a_fault_begins_at_its_moment_and_keeps_its_length():
    states, _ = played("name: x, targets: a, at: 1s, for: 2s, when: election", moment_at_s=4)
    assert (states["x", "injected"], states["x", "healed"]) == pytest.approx((4, 6), abs=0.11)


@pytest.mark.parametrize(("successor", "healed_s", "result"), [("b", 30, "ok"), (None, 120, "failed")])
def test_a_fault_lasts_until_another_node_leads_which_a_playbook_can_expect(successor, healed_s, result):
    def leaders(now_s):
        return "a" if now_s < 2 else None if now_s < 30 else successor

    events = []
    states, _ = played("name: x, targets: leader, for: 2m, until: new-leader", leaders=leaders, events=events)
    assert states["x", "healed"] == pytest.approx(healed_s, abs=0.6)
    plan = Plan(playbook="x", expect={"failover": True})
    for effect, graded in (("confirmed", result), ("not-confirmed", "unknown")):
        fault = FaultRecord(name="x", kind="power-off", targets=["a"], injected_s=0, effect=effect)
        assert [it.result for it in grade(plan, Measurements(faults=[fault], events=events))] == [graded]


def test_a_fault_that_has_failed_is_not_confirmed_by_its_revert(monkeypatch):
    def inject(switch):
        raise PlatformError("it was not frozen")

    monkeypatch.setattr(Switch, "inject", inject)
    monkeypatch.setattr(Switch, "heal", lambda switch: Effect("confirmed", "what was not synced is gone"))
    states, _ = played("name: x, targets: a, for: 2s")
    assert [state for _, state in states] == ["injecting", "failed", "healing", "healed"]


@pytest.mark.parametrize(
    ("more", "state"), [("}", "not-confirmed"), (", otherwise: skip}", "skipped"), ("}, optional: true", "skipped")]
)
def test_a_fault_whose_moment_does_not_come_is_untested_unless_it_may_be_left_out(more, state):
    states, _ = played("name: x, targets: a, for: 2s, when: {log: boom, within: 3s" + more)
    assert states == {("x", state): pytest.approx(3, abs=0.11)}


def test_a_fault_may_begin_without_its_moment():
    states, notes = played("name: x, targets: a, for: 2s, when: {log: boom, within: 3s, otherwise: inject}")
    assert (states["x", "injected"], states["x", "healed"]) == pytest.approx((3, 5), abs=0.11)
    assert "'x' is due all the same: it waited 3 s in vain until a node logs 'boom'" in notes


@pytest.mark.parametrize("seed", range(30))
def test_every_drawn_fault_is_injected_although_moments_are_late_or_never_come(seed):
    random = "{action: random-faults, targets: all, for: 20s, with: {faults: [power-off]}}"
    budget = "{budget: {az: 3, quorum-loss: any, total-loss: any}}"
    playbook = parse(f"title: x\ntargets: {{all: {{select: all}}}}\nsafety: {budget}\nmethod: [{random}]", "x")
    moments = [Moment(event=event) for event in ("acknowledgement", "election", "recovery")]
    playbook = unroll(playbook, NODES, seed, FaultSpace(groups=[GROUP], moments=moments))
    states, _ = play(playbook, moment_at_s=15)
    assert {name for name, state in states if state == "injected"} == {action.name for action in playbook.method}


@pytest.mark.parametrize(("targets", "zones"), [("a", 3), ("leader", 3), ("b", 1)])
def test_an_optional_fault_waits_for_a_free_target_and_for_the_budget(targets, zones):
    first, second = "name: first, targets: a, for: 5s", f"name: x, targets: {targets}, at: 1s, for: 2s, optional: true"
    states, _ = played(first, f"{second}, patience: 9s", zones=zones)
    assert 5 <= states["x", "injected"] < 5.5
    assert states["x", "healed"] == pytest.approx(states["x", "injected"] + 2)
    states, _ = played(first, second, zones=zones)
    assert [state for name, state in states if name == "x"] == ["skipped"]


def test_what_a_fault_on_the_leader_disturbs_is_said_once():
    assert played("name: x, targets: leader, for: 1s")[1] == ["'x' disturbs a; 0 of 1 groups lose their write quorum"]


class Talking(PaperMachine):
    """Its commands are ``set`` and ``unset``, and ``is-set``, which succeeds in between."""

    def __init__(self, state_dir):
        super().__init__(state_dir)
        self.log, self.flags, self.leaders = b"", set(), set()

    def output(self, node, since_wall_s):
        return self.log

    def execute(self, node, argv, timeout_s):
        known = {"set": self.flags.add, "unset": self.flags.discard}
        if argv[0] in known:
            known[argv[0]](argv[1])
            return 0, ""
        succeeds = node in self.leaders if argv[0] == "leads" else argv[0] == "is-set" and argv[1] in self.flags
        return (0, "") if succeeds else (1, "no\n")


def command(machine, run="set", confirm="is-set", undo="unset"):
    lists = {name: [word, "{node}"] for name, word in {"run": run, "confirm": confirm, "undo": undo}.items()}
    return inject(machine, "command", Spec("x", ("a", "b"), {**lists, "timeout": 0.01}))


def test_a_command_is_confirmed_and_undone_from_the_journal(tmp_path):
    machine = Talking(tmp_path)
    fault = command(machine)
    assert (fault.verify().state, machine.flags) == ("confirmed", {"a", "b"})
    heal_all(machine, Journal(tmp_path))
    assert machine.flags == set()


@pytest.mark.parametrize("broken", ["run", "confirm"])
def test_a_command_that_fails_is_not_confirmed(tmp_path, broken):
    assert command(Talking(tmp_path), **{broken: "other"}).verify()[:2] == (
        "not-confirmed",
        "a: other ended with 1: no; b: other ended with 1: no",
    )


def test_an_undo_that_fails_stays_in_the_journal(tmp_path):
    with pytest.raises(PlatformError, match="other ended with 1"):
        command(Talking(tmp_path), undo="other").heal()
    assert len(Journal(tmp_path).entries()) == 1


@pytest.fixture
def watched(tmp_path):
    """A machine on which ``a`` leads, its health, and a function that polls all nodes."""
    machine = Talking(tmp_path)
    machine.leaders = {"a"}
    machine.address = lambda node: "127.0.0.1"
    health = TargetHealth(machine, {"db": TargetRole(leader={"command": ["leads"]})}, lambda *_, **__: None)

    def poll():
        for node in machine.nodes:
            health.poll(node)

    poll()
    return machine, health, poll


def test_moments_come_only_with_a_change(watched):
    machine, health, poll = watched
    machine.log = b"voted for a\n"
    wanted = (Moment(event="election"), Moment(event="recovery"), Moment(log="^voted"))
    watches = [Moments(machine, health, None).watch_for(moment) for moment in wanted]

    def have_come():
        poll()
        return [has_come() for has_come in watches]

    assert have_come() == [False, False, False]
    machine.stop("a")
    assert have_come() == [True, False, False]
    machine.log += b"voted for b\n"
    machine.leaders = {"b"}
    machine.start("a")
    assert have_come() == [True, True, True]


def test_a_successor_counts_as_the_leader_and_a_leader_that_returns_does_not(watched):
    machine, health, poll = watched
    machine.leaders.add("b")
    poll()
    assert health.leaders() == ["b"]
    machine.stop("a")
    poll()
    machine.start("a")
    poll()
    assert health.leaders() == ["b"]


def test_acknowledged_writes_are_counted_while_the_history_grows(tmp_path):
    follower = Acknowledgements(tmp_path)
    assert follower.count() == 0
    with HistoryWriter(tmp_path / "whole", "a") as writer:
        for op, outcome in (("put", "ok"), ("get", "ok"), ("put", "unknown"), ("put", "fail"), ("delete", "ok")):
            writer.complete(writer.invoke(op, "t", "k"), outcome)
    data, counts = (tmp_path / "whole").read_bytes(), []
    for size in range(len(data) + 1):
        (tmp_path / "a.log").write_bytes(data[:size])
        counts.append(follower.count())
    assert (counts == sorted(counts), set(counts)) == (True, {0, 1, 2})


def test_a_fault_waits_for_its_cue_after_its_undo_is_safe_and_before_it_changes_anything(tmp_path):
    machine, at_the_cue = PaperMachine(tmp_path), []

    def cue():
        at_the_cue.append((set(machine.down), len(Journal(tmp_path).entries())))

    inject(machine, "restart", Spec("x", ("a",), {}, cue=cue))
    assert (at_the_cue, machine.down) == ([(set(), 1)], {"a"})


@pytest.mark.parametrize(("event", "has_a_cue"), [("acknowledgement", True), ("election", False)])
def test_only_a_moment_that_soon_comes_again_is_a_cue(monkeypatch, event, has_a_cue):
    specs, prepare = [], Switches.prepare
    monkeypatch.setattr(Switches, "prepare", lambda *given: specs.append(given[-1]) or prepare(*given))
    played(f"name: x, targets: a, for: 2s, when: {event}", moment_at_s=1)
    assert [spec.cue is not None for spec in specs] == [has_a_cue]
