"""What a topology lacks before it can serve tables is said before anything of it is started."""

from __future__ import annotations

from pathlib import Path

import pytest

from chaos import cli
from cluster import runtime, topology
from cluster.serving import lacking

EVERYTHING = "{storage: 1, router: 1, memds: 1, identity: 1, autoadmin: 1, gac: 1}"
RACKS = "3 replicas need 3 racks with a healthy storage node; there are"
LACKING = {
    f"{{a: {{a1: {EVERYTHING}}}, b: {{b1: {EVERYTHING}}}}}": [f"{RACKS} 2"],
    f"{{a: {{a1: {EVERYTHING}, a2: {{storage: 1}}, a3: {{storage: 1}}}}}}": [
        "a write quorum must span two zones; all healthy storage nodes are in one"
    ],
    f"{{a: {{a1: {EVERYTHING}, a2: {{storage: 1}}}}, b: {{b1: {{storage: 1}}}}}}": [],
    "{a: {a1: {storage: 1, router: 1}}, b: {b1: {storage: 1}}, c: {c1: {storage: 1}}}": [
        "there is no memds node: it tells routers where partitions are",
        "there is no identity node: routers use it to look up access keys",
        "there is no autoadmin node: it creates tables",
    ],
}


@pytest.mark.parametrize("zones", LACKING)
def test_what_is_missing_is_said_in_the_database_s_words(zones: str) -> None:
    assert lacking(topology.parse(f"name: x\nzones: {zones}")) == LACKING[zones]


def test_the_shipped_ones_lack_nothing() -> None:
    assert {tuple(lacking(topology.load(path))) for path in topology.DIRECTORY.glob("*.yaml")} == {()}


@pytest.mark.parametrize("command", ["cluster up", "serve", "plan", "run"])
def test_nothing_is_started_of_a_region_that_could_not_serve(
    command: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(runtime, "choose", lambda *_: pytest.fail("a runtime was chosen"))
    Path("st.yaml").write_text("name: st\nzones: {a: {a1: {storage: 1}}, b: {b1: {storage: 1}}}\n")
    Path("day.yaml").write_text("title: x\ntopology: st.yaml\nmethod: [{action: human, prompt: look}]\n")
    given = ["day.yaml"] if command in ("plan", "run") else ["--topology", "st.yaml"]
    assert cli.run([*command.split(), *given]) == 2
    err = capfd.readouterr().err
    assert "st.yaml: 5 problems\nzones: there is no router node: clients send their requests to one\n" in err
    assert f"zones: {RACKS} 2\n" in err
    assert not Path("runs").exists()


def test_a_game_day_wants_a_replica_of_the_control_plane_in_every_zone(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "one.yaml").write_text(
        f"name: one\nzones: {{a: {{a1: {EVERYTHING}}}, b: {{b1: {{storage: 1}}}}, c: {{c1: {{storage: 1}}}}}}\n"
    )
    day = tmp_path / "day.yaml"
    day.write_text("title: x\ntopology: one.yaml\nmethod: [{action: human, prompt: look}]\n")
    assert cli.run(["plan", str(day)]) == 2
    assert (
        "zones: the control plane needs 3 autoadmin nodes, one for each replica; there is 1" in capfd.readouterr().err
    )
