"""A game day's verdict from its evidence: what can be accepted, and that worse behaviour never gets a better one."""

import json
import random
from collections import Counter
from dataclasses import dataclass, replace
from xml.etree import ElementTree

import pytest

from blackstart.errors import Deviation
from chaos import cli
from reports.conclude import conclude
from reports.judges.checkers.evidence import History
from reports.judges.judge import Evidence, gather, judge
from reports.judges.system_report import SystemReport
from reports.rundir import Plan, PlannedFault, RunDir
from reports.rundir.host import HostSample
from tests.helpers.in_process.verdicts import RANK
from tests.helpers.platform.smallest_system import PLAYBOOK, Eye, game_day
from tests.helpers.report_runs import Shape, make_run
from tests.helpers.report_synth import operation

S = 10**9
INJECTED_S, HEALED_S, END_S = 10, 20, 40
PLAN = Plan(
    playbook="p",
    checks=["durability", "linearizability"],
    faults=[PlannedFault(name="f", kind="pause", targets=["db"], at_s=0)],
    expect={"recovery": {"writes": 5}, "data": {"lost": 0}},
    extra={"targets": "t.yaml", "partitions": 1},
)


@dataclass(frozen=True)
class Store:
    """How a store takes a fault. Each second, the load writes a new key and reads it."""

    down: frozenset = frozenset()
    """The seconds in which it answers nothing."""
    lost: frozenset = frozenset()
    """The seconds whose writes are gone at the end."""
    invented: frozenset = frozenset()
    """The seconds whose reads return what nobody wrote."""
    probe_mode: str = "edge"
    busy: range = range(0)
    """The seconds in which other work fills the host."""


def history_of(store):
    operations = []

    def add(op, second, at_s, **fields):
        ended_ns = None if op != "final" and second in store.down else round((at_s + 0.1) * S)
        operations.append(operation(op, len(operations), round(at_s * S), ended_ns, key=f"k{second}", **fields))

    for second in range(END_S):
        add("put", second, second, value=f"v{second}")
        add("get", second, second + 0.5, observed="invented" if second in store.invented else f"v{second}")
    for second in range(END_S):
        kept = second not in store.lost | store.down
        add("final", second, END_S + 1 + second, observed=f"v{second}" if kept else None)
    return operations


def events_of(store):
    fault = {"event": "fault", "name": "f", "fault_kind": "pause", "targets": ["db"]}
    states = {"injected": INJECTED_S, "confirmed": INJECTED_S, "healing": HEALED_S, "healed": HEALED_S}
    events = [fault | {"state": state, "t": t} for state, t in states.items()]
    probe = {"event": "probe", "name": "up", "query": "availability", "mode": store.probe_mode, "value": 1}
    readings = {"edge": [END_S - 1], "during": range(INJECTED_S, HEALED_S), "continuous": range(INJECTED_S, END_S)}
    for second in readings[store.probe_mode]:
        when = "during" if second < HEALED_S else "after"
        events.append(probe | {"t": second, "when": when, "ok": second not in store.down})
    return sorted(events, key=lambda event: event["t"])


@pytest.fixture
def verdict_on(tmp_path):
    run = RunDir(tmp_path, 0.0)
    run.write_plan(PLAN)

    def verdict(store):
        operations = history_of(store)
        load = [sent for sent in operations if sent.op != "final"]
        host = [HostSample(second, second + 1, 0.1, 0.8, 0.0, 0.0) for second in store.busy]
        events = events_of(store)
        system = SystemReport(run, events, load, 0)
        evidence = Evidence(run, PLAN, events, [], History(operations), load, {}, [], system, host=host)
        return judge(evidence, ended="completed").verdict

    return verdict


def worse(store, rng):
    second = rng.randrange(INJECTED_S, END_S)
    change = rng.choice(["hangs", "hangs", "hangs longer", "stays down", "loses", "invents"])
    if change == "loses":
        return replace(store, lost=store.lost | {second})
    if change == "invents":
        return replace(store, invented=store.invented | {second})
    ends = {"hangs": second + 1, "hangs longer": second + rng.randrange(2, 9), "stays down": END_S}
    # An answer that was wrong is still given: silence would take that evidence away.
    silent = set(range(second, min(ends[change], END_S))) - store.lost - store.invented
    return replace(store, down=store.down | silent)


def test_one_more_flaw_never_improves_the_verdict(verdict_on):
    rng, verdicts = random.Random(1), Counter()
    for _ in range(100):
        busy = rng.choice([range(0), range(5, 25), range(END_S)])
        store, before = Store(probe_mode=rng.choice(["edge", "during", "continuous"]), busy=busy), "passed"
        assert verdict_on(store) == before
        for _ in range(3):
            store = worse(store, rng)
            after = verdict_on(store)
            assert RANK[after] <= RANK[before], store
            before = after
            verdicts[after] += 1
    assert min(verdicts[word] for word in ("passed", "invalid", "failed")) > 5, verdicts


@pytest.mark.parametrize("begin_s", [INJECTED_S, HEALED_S - 1, HEALED_S + 2, END_S - 9])
def test_an_outage_of_writes_fails_however_late_it_begins(verdict_on, begin_s):
    assert verdict_on(Store(down=frozenset(range(begin_s, begin_s + 7)))) == "failed"


def test_a_system_that_never_worked_is_invalid_and_not_aborted(tmp_path):
    game, system, _ = game_day(tmp_path)

    def never_works():
        raise Deviation("there was no steady state to begin with: no operation of the load succeeded")

    system.warm_up = never_works
    verdict = game.play()
    assert (verdict.verdict, "succeeded [untested:steady-state]" in verdict.why[0]) == ("invalid", True)
    assert judge(gather(game.run)).verdict == "invalid"
    assert judge(gather(game.run), accepted=["untested:steady-state"]).verdict == "aborted"


@pytest.mark.parametrize(("settling_s", "verdict"), [(0, "invalid"), (3, "invalid"), (20, "passed")])
def test_a_run_may_wait_for_its_first_steady_state(tmp_path, monkeypatch, settling_s, verdict):
    probes = "[{name: healthy, query: redundancy, tolerance: '>= 1'}]"
    hypothesis = f"steady-state-hypothesis: {{settle: {settling_s}, probes: {probes}}}"
    game, system, _ = game_day(tmp_path, PLAYBOOK + hypothesis)
    monkeypatch.setattr(Eye, "redundancy", property(lambda _: float(system.clock.now() > 8)))
    assert game.play().verdict == verdict


@pytest.mark.excuse("idle-targets")
@pytest.mark.parametrize(
    ("state", "hits", "word", "excuses"),
    [
        ("confirmed", 40, "passed", []),
        ("confirmed", None, "passed", []),
        ("confirmed", 0, "passed", ["idle-targets"]),
        ("not-confirmed", 0, "invalid", []),
    ],
)
def test_a_fault_without_a_hit_is_excused_only_if_none_was_due(tmp_path, state, hits, word, excuses):
    run = make_run(tmp_path, Shape(rate=60))
    evidence = gather(run)
    healed = next(event for event in evidence.events if event.get("state") == "healed")
    verdict = judge(replace(evidence, events=[*evidence.events, healed | {"state": state, "hits": hits}]))
    assert (verdict.verdict, [use.excuse for claim in verdict.claims for use in claim.excused]) == (word, excuses)


def test_an_untested_claim_is_accepted_by_the_label_in_the_first_sentence(tmp_path, capsys):
    run = make_run(tmp_path, Shape(rate=60))
    run.leftovers.unlink()
    assert "[untested:leftovers]" in conclude(run).why[0]
    assert cli.run(["recheck", str(run.path), "--accept=untested:durability"]) == 3
    assert cli.run(["recheck", str(run.path), "--accept=untested:leftovers", "--write"]) == 0
    assert "accepted: untested:leftovers" in json.loads(run.verdict.read_text())["why"][0]
    assert ElementTree.parse(run.junit).find(".//error") is None
    assert cli.run(["recheck", str(run.path), "--accept=durability"]) == 2
    assert "A failure cannot be accepted" in capsys.readouterr().err
