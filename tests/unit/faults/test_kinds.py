"""Every kind has a playbook and a misuse; plug-ins; and what a plan knows of a machine."""

from __future__ import annotations

import json
import re
from types import SimpleNamespace

import pytest

from blackstart import plugins
from chaos import cli
from chaos.faults.registry import faults
from chaos.machines.agent import hostops
from chaos.nemesis.availability import listed
from chaos.playbook.actions import ACTIONS
from chaos.playbook.load import PLAYBOOKS
from chaos.systems.file import load
from cluster.gameday.planning.playable import lacking
from tests.helpers.places import DOCS
from tests.unit.faults.plug_in import with_plug_in

DAY = """
title: x
targets: {{who: {{select: "{select}"}}}}
method:
  - {{name: first, action: {kind}, targets: who, {more}}}
"""
ONE, BUDGET = "node=storage-a1", "beyond the playbook's budget"
OF_PODS = ("pod-delete", "pod-evict", "node-cordon", "rollout")
OF_COPIES = {
    "bad-variable": "with: {name: A, value: b}",
    "bad-release": "with: {image: broken}",
    "memory-limit": "",
    "store-out-of-memory": "",
    **dict.fromkeys(("store-read-only", "held-lock", "held-connections"), "with: {store: postgres}"),
}
WITHOUT_PLAYBOOK = ("command", "random-faults", *OF_COPIES)
"""Like those of pods, they are shown on other pages."""
MISUSES = {
    **dict.fromkeys(OF_PODS, (ONE, "", "not for Blackstart's own database")),
    **{kind: (ONE, options, "not for Blackstart's own database") for kind, options in OF_COPIES.items()},
    "command": (ONE, "with: {run: [a], confirm: [b]}", "not for Blackstart's own database"),
    "random-faults": (ONE, "", "no faults to draw from"),
    "latency": (ONE, "with: {peers: role=nobody}", "no other node is role=nobody"),
    "bandwidth": (ONE, "with: {mbit: 0}", "mbit"),
    "packet-loss": ("all", "with: {percent: 100}", BUDGET),
    "packet-duplication": (ONE, "with: {percent: 101}", "percent"),
    "connection-refused": ("all", "", BUDGET),
    "connection-reset": (ONE, f"with: {{peers: {ONE}}}", "no other node"),
    "response-lost": (ONE, "with: {percent: 0}", "percent"),
    "http-error": (ONE, "with: {path: orders}", "like /orders"),
    "dns-failure": (ONE, "with: {how: lie}", "timeout"),
    "dependency-cut": (ONE, "with: {name: memds, host: queue}", "either 'name'"),
    "pause": ("role=storage", "", BUDGET),
    "crash": (ONE, "}\n  - {action: pause, targets: who, at: 1s, for: 1s", "still has 'first'"),
    "restart-loop": (ONE, "with: {every: 10s}", "2 to 500 crashes"),
    "cpu-pressure": (ONE, "with: {left-percent: 0}", "left-percent"),
    "memory-pressure": ("all", "", BUDGET),
    "fd-exhaustion": (ONE, "with: {left: -1}", "left"),
    "disk-full": ("role=storage", "", BUDGET),
    "slow-disk": (ONE, "with: {lag: 2s}", "1ms to 500ms"),
    "disk-read-only": ("node=router-a", "", "no disk"),
    "disk-error": ("role=storage", "", BUDGET),
    "disk-lost": ("node=archive", "", "no disk holds a log"),
    "clock-skew": (ONE, "}\n  - {action: clock-drift, targets: who, for: 1s", "still has 'first'"),
    "clock-drift": (ONE, "with: {percent: 1000}", "percent"),
    "partition": ("all", "", BUDGET),
    "power-off": ("role=storage", "", BUDGET),
    "restart": ("role=storage", "", BUDGET),
    "random-power-off": (ONE, "with: {shortest: 9s, longest: 1s}", "'shortest' must be more than 0s and at most"),
    "rolling-restart": ("az=z", "", "no zone 'z'"),
    "bit-rot": (ONE, "with: {place: log, space: free}", "no free space in the log"),
    "drain": ("node=storage-z1", "", "no node 'storage-z1'"),
    "api-fault": (ONE, "with: {what: stale}", "no router"),
    "message-damage": (ONE, "", "only the simulator"),
}
NO_FAULTS = {"surge", "restore", "restore-backup", "upgrade", "grow", "deploy", "human", "one-of"}
"""``one-of`` draws one of the faults that the playbook gives it; tests/unit/drills has its misuses."""
FAULTS = sorted(set(ACTIONS) - NO_FAULTS)


def day(tmp_path, kind, select=ONE, more=""):
    more = more if kind in ("bit-rot", "rolling-restart") else f"for: 5s, {more}"
    (tmp_path / "day.yaml").write_text(DAY.format(kind=kind, select=select, more=more))
    return str(tmp_path / "day.yaml")


def said(capsys):
    return " ".join(capsys.readouterr().err.split())


def test_every_fault_is_listed_for_users():
    assert list(listed()) == FAULTS


@pytest.mark.parametrize("kind", FAULTS)
def test_a_misuse_is_refused_before_anything_is_made(tmp_path, capsys, monkeypatch, kind):
    select, more, why = MISUSES[kind]
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    # Whatever would change the host needs one of these two, and would end with another exit code.
    monkeypatch.setattr(hostops, "OPS", {})
    monkeypatch.setattr("subprocess.Popen.__init__", None)
    assert cli.run(["run", day(tmp_path, kind, select, more), "--runtime", "local", "--out", str(tmp_path)]) == 2
    assert why in said(capsys)
    assert [path.name for path in tmp_path.iterdir()] == ["day.yaml"]


@pytest.mark.parametrize("name", [it for it in FAULTS if it not in (*OF_PODS, *WITHOUT_PLAYBOOK)])
def test_the_page_names_its_playbook_and_knows_whether_it_is_simulated(name):
    rows = [line.split("|") for line in (DOCS / "reference/faults.md").read_text().splitlines() if line.startswith("|")]
    ((*_, simulated, playbook, _),) = [row for row in rows if f"`{name}`" in row[1]]
    assert re.search(rf"action: {name}[,\n]", (PLAYBOOKS / f"{playbook.strip('` ')}.yaml").read_text())
    assert ("yes" in simulated) == (lacking(name, faults()[name].example if name in faults() else {}) is None)


def test_the_page_on_hosts_has_a_target_file(tmp_path):
    (tmp_path / "hosts.yaml").write_text(
        re.findall(r"```yaml\n(.*?)```", (DOCS / "game-days/hosts.md").read_text(), re.DOTALL)[0]
    )
    assert load(tmp_path / "hosts.yaml").on_hosts


def test_what_the_kernel_lacks_is_named_by_the_plan(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("os.geteuid", lambda: 0)
    monkeypatch.setitem(hostops.OPS, "try_out", lambda argv, stdin: "no such target")
    assert cli.run(["plan", day(tmp_path, "latency"), "--runtime", "local"]) == 2
    assert "cannot play 'first': it needs iptables with NFQUEUE" in said(capsys)


def test_what_the_simulator_lacks_is_named_by_the_plan(tmp_path, capsys):
    assert cli.run(["plan", day(tmp_path, "dns-failure"), "--runtime", "simulated"]) == 2
    assert "'first' (its nodes look up no names" in said(capsys)


@pytest.mark.long
def test_a_plug_in_is_an_action_and_a_broken_one_is_left_out(tmp_path):
    broken = "class Thief(SmallMtu):\n    'Takes a name.'\n    name = 'power-off'\nclass Empty(Kind): pass\n"
    done = with_plug_in(tmp_path, broken, "plan", day(tmp_path, "acme.small-mtu", more="with: {size: 600}"), "--json")
    (action,) = json.loads(done.stdout)["actions"]
    assert (action["options"], action["undo"]) == ({"size": 600}, "put the MTU back")
    assert "acme_mtu:Thief is left out: its name" in done.stderr
    assert "acme_mtu:Empty is left out: it lacks" in done.stderr


def test_of_two_plug_ins_with_one_name_neither_is_used(monkeypatch, capsys):
    base = type("Base", (), {})
    kinds = [type("Kind", (base,), {"name": name}) for name in ("acme.twice", "acme.twice", "acme.once")]
    points = [SimpleNamespace(value="acme:Kind", load=lambda kind=kind: kind) for kind in kinds]
    monkeypatch.setattr(plugins.metadata, "entry_points", lambda group: points)
    assert list(plugins.plug_ins("checker", (base,))) == ["acme.once"]
    assert "another checker is named 'acme.twice' too" in capsys.readouterr().err


def test_a_kernel_whose_disks_do_not_turn_read_only_is_named_by_the_plan(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("os.geteuid", lambda: 0)
    monkeypatch.setitem(hostops.OPS, "try_abort", lambda: "EIO")
    assert cli.run(["plan", day(tmp_path, "disk-read-only"), "--runtime", "local"]) == 2
    assert "fails with EIO instead of turning read-only" in said(capsys)


def test_a_fault_whose_trial_cannot_run_is_not_approved(tmp_path, capsys, monkeypatch):
    def fail():
        raise OSError("no free loop device")

    monkeypatch.setattr("os.geteuid", lambda: 0)
    monkeypatch.setitem(hostops.OPS, "try_abort", fail)
    assert cli.run(["plan", day(tmp_path, "disk-read-only"), "--runtime", "local"]) == 2
    assert "no free loop device" in said(capsys)
    monkeypatch.setattr("cluster.commands.environment.choose", lambda: SimpleNamespace(kind="local"))
    assert cli.run(["plan", day(tmp_path, "disk-read-only")]) == 0
    assert "would choose the runtime local, and refuse" in said(capsys)
