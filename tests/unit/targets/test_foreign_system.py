"""Game days on a foreign system whose one node is a server of the test's own."""

from __future__ import annotations

import json
import threading
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from docker.errors import APIError

from blackstart.errors import FaultRefused
from blackstart.fault import Spec
from blackstart.machine import Machine, MachineNode
from chaos import cli
from chaos.engine import game
from chaos.machines.agent.processes import Process
from chaos.machines.docker.containers import Containers
from chaos.machines.record import TargetRecord
from chaos.machines.ssh.machine import SshMachine
from chaos.nemesis.nemesis import Nemesis
from chaos.playbook.questions import Question
from chaos.systems import access, locks
from chaos.systems.file import TargetRole
from chaos.systems.health import TargetHealth
from reports.rundir import read_probes
from tests.helpers.blackstart import wait_until
from tests.helpers.servers.shop import API, PASSWORD, UPDATE, Shop

LOCUSTFILE = """
from locust import HttpUser, constant, task

class Visitor(HttpUser):
    wait_time = constant(0.1)

    @task
    def look(self):
        with self.client.get("/", catch_response=True) as answer:
            if answer.text != "ready":
                answer.failure("not ready")
"""


class Machines(Machine):
    """Its nodes are counters."""

    name = "paper"

    def __init__(self, record: TargetRecord) -> None:
        super().__init__(record.id, record.members, record.directory)
        self.starts = dict.fromkeys(self.nodes, 1)
        self.leaders: list[str] = []

    def process(self, name: str) -> Process | None:
        return Process(-1, self.starts[name]) if self.starts[name] else None

    def start(self, nodes: Any) -> None:
        raise AssertionError

    def stop(self, nodes: Any) -> None:
        self.starts |= dict.fromkeys(nodes, 0)

    def execute(self, name: str, *_: Any) -> tuple[int, str]:
        return int(name not in self.leaders), ""


def record_of(names: str, source: str = "", **settings: Any) -> TargetRecord:
    members = tuple(MachineNode(name=it, role="db", az=it, address="127.0.0.1", settings=settings) for it in names)
    return TargetRecord(id="bs000001", source=source, members=members)


def test_the_newer_of_two_leaders_counts_and_a_restart_is_noticed() -> None:
    nodes, told = Machines(record_of("abc")), []
    health = TargetHealth(
        nodes, {"db": TargetRole(leader=Question(command=["leads"]))}, lambda _, **it: told.append(it)
    )
    for leader in "ba":
        nodes.leaders.append(leader)
        for name in "abc":
            health.poll(name)
        assert (health.view.group_views()[0].leader, health.view.lacking) == (leader, 0)
    health.ending("b")
    nodes.starts.update(a=0, b=2, c=2)
    for name in "abc":
        health.poll(name)
    assert [it["text"] for it in told if "text" in it] == ["c has restarted, but not by a fault"]
    assert health.missing() == ["a: it is not running"]


def test_a_restart_policy_is_put_back_although_the_container_is_just_ending() -> None:
    refusals, policies = [APIError("500", explanation="container not running")], []

    def update_container(container: str, restart_policy: dict[str, str]) -> None:
        if refusals:
            raise refusals.pop()
        policies.append(restart_policy)

    nodes = Containers(record_of("a"), SimpleNamespace(update_container=update_container))
    nodes.set_restart_policy("a", {"Name": "always"})
    assert policies == [{"Name": "always"}]


def test_the_guard_counts_the_active_faults_of_a_target_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    (path := tmp_path / "t.yaml").write_text("compose: x")
    monkeypatch.setattr(access, "discover", lambda *_: record_of("abc", str(path)))
    monkeypatch.setattr(locks, "connect", Machines)
    monkeypatch.setattr(access.reaper, "start", lambda *_: None)
    inject = ["fault", "inject", "restart", "--targets", str(path), "--select"]
    assert [cli.run([*inject, "az=a"]), cli.run([*inject, "az=b"])] == [0, 2]
    assert "disturbs 2 zones (a, b)" in capsys.readouterr().err


@pytest.fixture
def play(site: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Any:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    record = record_of("a", str(tmp_path / "t.yaml"), health={"http": site.url})
    monkeypatch.setattr(access, "discover", lambda *_: record)
    for module in (access, locks):
        monkeypatch.setattr(module, "connect", Machines)
    monkeypatch.setattr(access.reaper, "start", lambda *_: SimpleNamespace(terminate=lambda: 0, wait=lambda _: 0))
    monkeypatch.setattr(game, "QUIESCE_S", 0.0)

    def play(targets="", method="{action: human, prompt: p}", more="", load="{users: 2}") -> tuple[int, str]:
        Path("t.yaml").write_text(f"compose: x\n{targets}")
        Path("p.yaml").write_text(
            f"title: t\nload: {load}\nreport: {{before: 0s, after: 3s}}\nmethod: [{method}]\n{more}"
        )
        return cli.run(["run", "p.yaml", "--targets", "t.yaml", "--no-human"]), "".join(capsys.readouterr())

    return play


@pytest.mark.slow
@pytest.mark.parametrize(("body", "code", "said"), [("ready", 0, "100 % of the load"), ("no", 3, "no operation")])
def test_any_locustfile_is_load_and_must_have_had_an_answer(
    play: Any, site: Any, body: str, code: int, said: str
) -> None:
    site.body = body
    Path("visit.py").write_text(LOCUSTFILE)
    result = play(f"load: {{locustfile: visit.py, host: 'http://{{address}}:{site.server_port}'}}")
    assert (result[0], said in result[1]) == (code, True), result[1]
    assert locks.records() == []


@pytest.mark.long
def test_no_fault_is_injected_if_the_load_has_never_worked(
    play: Any, site: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(game, "FIRST_SUCCESS_S", 0.5)
    monkeypatch.setattr(game.GameDay, "_method", lambda _: pytest.fail("the method began"))
    site.body = "no"
    Path("visit.py").write_text(LOCUSTFILE)
    load = f"load: {{locustfile: visit.py, host: 'http://{{address}}:{site.server_port}'}}"
    code, said = play(load, "{action: restart, targets: a, for: 1s}", "targets: {a: {select: az=a}}")
    assert (code, "to begin with: no operation of the load" in " ".join(said.split())) == (3, True), said


@pytest.mark.long
def test_a_node_that_does_not_come_back_fails_the_run(play: Any, site: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(game.GameDay, "_method", lambda _: setattr(site, "status", 503))
    code, said = play()
    assert (code, "not healthy at the end: a: HTTP 503" in said) == (1, True), said


@pytest.mark.parametrize(
    ("action", "mode", "said"),
    [
        ("drain", "all", "own database"),
        ("disk-full", "all", "needs the capability Disk"),
        ("slow-disk", "all", "needs the capability Linux"),
        ("restart", "leader-of(db)", "no role 'db' with a leader"),
    ],
)
def test_what_cannot_be_played_is_refused_before_the_run(play: Any, action: str, mode: str, said: str) -> None:
    code, text = play(
        "", f"{{action: {action}, targets: x, for: 1s}}", f"targets: {{x: {{select: all, mode: {mode}}}}}"
    )
    assert (code, said in text, Path("runs").exists()) == (2, True, False), text


@pytest.mark.parametrize("kind", ["disk-full", "slow-disk", "bit-rot", "power-off"])
def test_a_disk_that_others_use_is_not_broken(kind: str) -> None:
    machine = SshMachine(record_of("a"))
    machine.shared_disk = lambda _: "the host uses it"
    with pytest.raises(FaultRefused, match="the node's alone\n  a: the host uses it"):
        Nemesis(machine).preflight(kind, Spec(kind, ("a",), {}))


FORGETFUL = """
import pathlib, blackstart

class Store(blackstart.Client):
    def open(self, node): pass
    def write(self, key, value):
        with open(key, "a") as file:
            file.write(" " + value)
    def read(self, key):
        file, forgets = pathlib.Path(key), "canary" in key and pathlib.Path("forget").exists()
        return [None, *file.read_text().split()][-1] if file.exists() and not forgets else None
"""
WATCHED = """
canaries: {interval: 100ms, window: 500ms, timeout: 1s}
safety: {stop-conditions: [{name: hurts, alarm: cfa-zone-a, for: 0s}]}
"""


@pytest.mark.slow
@pytest.mark.parametrize(("forgets", "code", "said"), [(False, 0, "PASSED"), (True, 3, "the alarm cfa-zone-a was on")])
def test_a_canary_reads_back_through_the_users_client_and_its_alarm_stops_the_run(
    play: Any, forgets: bool, code: int, said: str
) -> None:
    Path("store.py").write_text(FORGETFUL)
    if forgets:
        Path("forget").touch()
    result = play(
        "load: {client: store.py:Store}", f"{{action: human, prompt: p, at: {60 if forgets else 2}s}}", WATCHED
    )
    assert (result[0], said in result[1]) == (code, True), result[1]


def test_an_alarm_of_a_zone_that_no_canary_tries_is_refused(play: Any) -> None:
    Path("store.py").write_text(FORGETFUL)
    code, said = play("load: {client: store.py:Store}", more="expect: {quiet: [cfa-zone-eu-1]}")
    assert (code, "there is no zone eu-1" in said) == (2, True), said


@pytest.fixture
def shop(monkeypatch: pytest.MonkeyPatch) -> Iterator[Shop]:
    monkeypatch.setenv("PASSWORD", PASSWORD)
    with Shop() as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.mark.slow
@pytest.mark.parametrize("has_journey", [True, False])
def test_the_journey_and_the_urls_are_canaries_and_raise_the_alarms(
    play: Any, shop: Shop, monkeypatch: pytest.MonkeyPatch, has_journey: bool
) -> None:
    def outage(day: game.GameDay) -> None:
        firing = day.parts.canaries.firing
        wait_until(lambda: len(read_probes(day.run.canaries)[0]) >= 10)
        assert not firing()
        shop.status = 503
        wait_until(lambda: len(firing()) == 2)
        shop.status = 0
        wait_until(lambda: not firing())

    monkeypatch.setattr(game.GameDay, "_method", outage)
    Path("orders.yaml").write_text(API)
    journey = f"journey: [orders.yaml], host: '{shop.url}', signed-in: [/api/latest], " if has_journey else ""
    _, said = play(f"load: {{{journey}urls: ['{shop.url}/start']}}", more="canaries: {interval: 100ms, window: 500ms}")
    (run,) = Path("runs").glob("*/verdict.json")
    verdict = json.loads(run.read_text())
    assert verdict["verdict"] == "passed", said
    assert {alarm["name"] for alarm in verdict["alarms"]} == {"cfa-availability", "cfa-zone-here"}
    assert [check["result"] for check in verdict["checks"] if check["name"] == "alarms"] == ["ok"]
    routes = {"GET /start"}
    if has_journey:
        routes |= {"POST /api/orders", "GET /api/orders/{id}", "GET /api/latest"}
    assert {probe.endpoint for probe in read_probes(run.with_name("canaries"))[0] if probe.good} == routes
    assert not shop.orders


@pytest.mark.long
@pytest.mark.parametrize(("journey", "has_one_session"), [(UPDATE, False), (API, True)], ids=["update", "one-session"])
def test_canaries_do_not_play_a_journey_with_which_they_would_disturb_the_load(
    play: Any, shop: Shop, journey: str, has_one_session: bool
) -> None:
    shop.has_one_session = has_one_session
    Path("orders.yaml").write_text(journey)
    code, said = play(f"load: {{journey: [orders.yaml], host: '{shop.url}'}}", more="canaries: {enabled: true}")
    assert (code, "no canary plays orders.yaml" in said) == (3, True), said


@pytest.mark.parametrize(
    ("load", "said"),
    [("{locustfile: visit.py}", "need a client, a journey or URLs"), ("{urls: ['http://localhost/']}", "no zone a")],
)
def test_an_alarm_that_no_canary_could_raise_is_refused(play: Any, load: str, said: str) -> None:
    code, text = play(f"load: {load}", more="expect: {quiet: [cfa-zone-a]}")
    assert (code, said in text) == (2, True), text


def test_a_playbooks_locustfile_is_never_turned_on_a_users_system(play: Any) -> None:
    code, text = play("load: {urls: ['http://localhost/']}", load="{locustfile: shop}")
    assert (code, "is for Blackstart's own database" in text) == (2, True), text


LATE = """
import pathlib, time, blackstart

class Store(blackstart.Client):
    def open(self, node): pass
    def write(self, key, value):
        with open(key, "a") as file:
            file.write(f"{time.time()} {value}\\n")
    def read(self, key):
        lines = pathlib.Path(key).read_text().splitlines() if pathlib.Path(key).exists() else []
        return [None, *(value for at, value in map(str.split, lines) if float(at) < time.time() - 3)][-1]
"""


@pytest.mark.slow
def test_a_store_that_lags_without_saying_so_is_stale_and_has_lost_nothing(play: Any) -> None:
    Path("store.py").write_text(LATE)
    code, said = play("load: {client: store.py:Store, settle: 3s}")
    (verdict,) = Path("runs").glob("2*/verdict.json")
    checks = {check["name"]: check for check in json.loads(verdict.read_text())["checks"]}
    assert (code, checks["linearizability"]["result"], checks["durability"]["found"]) == (1, "failed", 0), said
