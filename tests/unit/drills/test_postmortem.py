"""What the draft of a drill's post-mortem says."""

import json
from xml.etree import ElementTree as ET

import msgspec
import pytest
from msgspec.structs import replace

from blackstart.change import Effect
from blackstart.workload import Completion
from chaos.cli import run as blackstart
from chaos.drills.draw import items_left_open
from loadgen.journey.visitor import ValueLog
from loadgen.workloads.journey import Terms
from reports.judges.checkers import application_writes
from reports.judges.checkers.evidence import History
from reports.judges.checkers.promises.strikes import Strike
from reports.judges.drill.account import Account
from reports.judges.drill.player_steps import PlayerStep
from reports.judges.drill.repair import repairs_among, suspects_among
from reports.render.picture.frames import frames
from reports.render.postmortem import postmortem
from reports.render.run import stored_run
from reports.rundir import read_events
from reports.rundir.clock import boot_ns
from reports.rundir.history import SWEEP
from tests.helpers.platform.drills import INJECTED_S, PLAYBOOK, outage, play
from tests.helpers.platform.smallest_system import Switch

ROUTES = {"POST /orders": outage(3, 33), "GET /": outage(0, 0)}


def does(kind, service, command=()):
    def act(game):
        wall = read_events(game.run.events)[0][0]["wall"] + game.clock.now()
        step = PlayerStep(kind=kind, service=service, began_wall=wall, ended_wall=wall, command=list(command))
        game.emit("step", **msgspec.to_builtins(step))

    return act


def test_it_opens_with_what_customers_met_the_cause_and_the_repair(tmp_path):
    playbook = PLAYBOOK.replace("drill: {", "drill: {activities: {POST /orders: placing an order}, ")
    actions = [(10, does("restarted", "web")), (33, does("command", "db", ["/bin/psql", "-c", "DROP hidden"]))]
    _, run = play(tmp_path, ROUTES, playbook=playbook, actions=actions)
    draft = run.postmortem.read_text()
    customers, cause, ending = draft.split("\n\n")[1].split(". ")
    assert customers.startswith("For 30 s from ")
    assert customers.endswith("placing an order failed every time, while GET / kept working")
    assert cause == "The cause was “the secret fault”"
    assert ending.endswith("after psql was run in db, and no acknowledged write was lost.")
    assert "| placing an order | 150 | all | 0 |" in draft
    assert "DROP hidden" not in draft
    assert "DROP hidden" in run.report.read_text()
    chart = ET.parse(run.postmortem.with_suffix(".svg"))
    assert [text.text.split()[0] for text in chart.findall("{*}text")[:3]] == ["Fault", "Repair", "Recovered"]


def test_the_report_draws_the_fault_until_its_mitigation_and_not_until_its_undo(tmp_path):
    _, run = play(tmp_path, outage(0, 30), actions=[(30, does("restarted", "b"))])
    shown = stored_run(run.path)
    (recorded,), (drawn,) = shown.verdict.faults, shown.injected
    assert drawn.healed_s == pytest.approx(INJECTED_S + 30, abs=0.5)
    assert recorded.healed_s > drawn.healed_s + 9
    moments_s = [drawn.healed_s - 1, drawn.healed_s, recorded.healed_s - 0.001]
    assert [len(frame.faults) for frame in frames(shown.evidence, shown.drawn_events, moments_s)] == [1, 0, 0]


def test_it_has_what_was_written_and_follows_later_entries(tmp_path):
    entries = [(21, "cause-found", "the power"), (25, "note", "<img src=x> | [a](b)")]
    _, run = play(tmp_path, outage(0, 30), entries=entries, actions=[(30, does("restarted", "a"))])
    assert blackstart(["note", str(run.path), "# alert\nsooner", "--mark=action-item", "--name=second"]) == 0
    draft = run.postmortem.read_text()
    for line in (
        "| 30 s |",
        "| Restarted | a was restarted. |",
        r"| Note | \<img src=x\> \| \[a\](b) |",
        "- “the secret fault”: zone b lost power.",
        ": the power\n",
        r"- [ ] \# alert sooner (raised by second)",
    ):
        assert line in draft
    assert draft.index("| Fault |") < draft.index("| Harm |")
    assert "on call" not in draft
    assert "<img" not in run.report.read_text()


def test_a_removed_volume_that_no_write_of_the_load_was_on_does_not_pass(tmp_path):
    verdict, _ = play(tmp_path, outage(0, 30), actions=[(30, does("volume-removed", "db"))])
    assert (verdict.verdict, [claim.id for claim in verdict.claims if claim.blocks]) == ("invalid", ["response.data"])


def test_lost_writes_affect_customers_also_if_no_request_was_hurt(tmp_path):
    verdict, run = play(tmp_path, outage(0, 0))
    verdict = replace(verdict, incident=replace(verdict.incident, lost_writes=7))
    assert postmortem(account_with(run, verdict)).split("\n\n")[1].startswith("7 acknowledged writes were lost.")


def test_overdue_work_is_neither_a_failed_request_nor_counted_beside_its_ends(tmp_path):
    verdict, run = play(tmp_path, {"work of POST /orders": outage(3, 33), "GET /": outage(0, 0)})
    assert (verdict.incident.sent, verdict.incident.failed) == (pytest.approx(150, abs=1), 0)
    draft = run.postmortem.read_text()
    assert "work of POST /orders was overdue, while" in draft
    assert "| work of POST /orders | – | – | – |" in draft


def account_with(run, verdict, **of_the_fault):
    plan = run.read_plan()
    planned = replace(plan.faults[0], kind="command", options={"run": ["sh", "-c", "rm a_b *\n```\n<img>"]})
    verdict = replace(verdict, faults=[replace(verdict.faults[0], kind="command", **of_the_fault)])
    return Account(replace(plan, faults=[planned]), verdict, verdict.incident, read_events(run.events)[0], [])


def test_it_shows_the_faults_command_as_it_is(tmp_path):
    verdict, run = play(tmp_path, outage(3, 33))
    assert "The command was:\n\n````\nsh -c 'rm a_b *\n```\n<img>'\n````\n" in postmortem(account_with(run, verdict))


def test_a_drill_whose_fault_has_not_taken_effect_is_called_off(tmp_path, monkeypatch):
    monkeypatch.setattr(Switch, "verify", lambda _: Effect("not-confirmed", "no such user"))
    verdict, run = play(tmp_path, outage(0, 0))
    draft = (run.path / "postmortem.md").read_text()
    assert verdict.verdict == "invalid"
    assert ("was injected" in draft, "could not be injected: no such user" in draft) == (False, True)
    assert ("The drill was called off." in draft, "The time is up." in draft) == (True, False)


def test_the_next_drill_lists_what_the_last_one_has_left_open(tmp_path):
    _, first = play(
        tmp_path, outage(0, 10), entries=[(5, "action-item", "Add an alert"), (6, "action-item", "Add a test")]
    )
    assert [blackstart(["note", str(first.path), words, "--mark=done"]) for words in ("add", "TEST")] == [2, 0]
    items = items_left_open(first.path.parent, "")
    assert (items, items_left_open(first.path.parent, "/another/targets.yaml")) == (["Add an alert"], [])
    _, second = play(tmp_path, outage(0, 10), open_items=items)
    assert "### Left open by earlier drills\n\n- [ ] Add an alert\n" in second.postmortem.read_text()


def test_a_recheck_writes_the_draft_of_a_drill_whose_controller_was_killed(tmp_path):
    _, run = play(tmp_path, ROUTES)
    lines = run.events.read_text().splitlines(keepends=True)
    run.events.write_text("".join(line for line in lines if json.loads(line)["t"] < 30))
    run.verdict.unlink()
    run.postmortem.unlink()
    assert blackstart(["recheck", str(run.path)]) != 0
    assert "The drill was cut short before any repair" in run.postmortem.read_text()


def step(kind, service, began, ended=None):
    return PlayerStep(kind=kind, service=service, began_wall=began, ended_wall=ended or began, command=["psql"])


@pytest.mark.parametrize(
    ("steps", "services"),
    [
        ([step("restarted", "web", 20, 25), step("command", "db", 59.8), step("command", "look", 62)], ["db"]),
        (
            [step("command", "look", 40), step("restarted", "web", 50, 58), step("restarted", "db", 50, 53)],
            ["web", "db"],
        ),
        ([step("restarted", "before", 5), step("restarted", "after", 70)], []),
    ],
)
def test_the_repair_is_the_step_nearest_to_the_recovery(steps, services):
    assert [one.service for one in repairs_among(steps, 10, 60)] == services


def test_a_loss_lies_between_the_last_lost_write_and_the_next_kept_one():
    steps = [step("command", "earlier", 5), step("command", "restore", 30), step("command", "later", 50)]
    assert [one.service for one in suspects_among(steps, 10, 40)] == ["restore"]
    assert [one.service for one in suspects_among(steps, 10, 11)] == ["restore", "later"]


@pytest.mark.parametrize(
    ("kind", "has_steps", "blame"),
    [("command", True, "by the repair"), ("command", False, "'f' in between"), ("power-off", True, "'f' in between")],
)
def test_writes_that_a_restore_loses_are_lost_by_the_repair(tmp_path, kind, has_steps, blame):
    start_ns, log = boot_ns(), ValueLog(tmp_path / "journeys.log")

    def write():
        value = log.new_value()
        number = log.begin_write(value, Terms(source="orders", request="POST /", read="GET /"))
        log.end_write(number, Completion("ok", {}))
        return value

    lost = write()
    fault = Strike(kind, boot_ns(), boot_ns(), name="f")
    step_ns = boot_ns()
    kept = write()
    log.close()
    final = ValueLog(tmp_path / f"{SWEEP}.log")
    for value, copies in ((lost, 0), (kept, 1), (final.new_value(control=True), 0)):
        final.looked("read", value, boot_ns(), Completion("ok", copies))
    final.close()
    result = application_writes.check(History.read(tmp_path, start_ns), [fault], step_ns if has_steps else 0)
    assert f"{blame})" in result.why
