"""``blackstart compare``: a regression is named, what runs differ by anyhow is not."""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import replace
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from chaos.cli import run as blackstart
from reports.judges.canaries import grade
from reports.judges.comparing.figures import FIGURES
from reports.rundir import AlarmRecord, FaultRecord, Probe, RunDir, Verdict
from tests.helpers.past_runs import Past, past_run
from tests.helpers.places import DOCS, PLAYBOOKS

Compared = Callable[..., tuple[int, dict[str, Any]]]


@pytest.fixture
def compared(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Compared:
    """Exit code and answer for two runs; ``like`` are others beside the first one."""
    calls = count()

    def call(a: Past | Path, b: Past | Path, like: tuple[Past, ...] = ()) -> tuple[int, dict[str, Any]]:
        out = tmp_path / f"runs-{next(calls)}"
        for number, other in enumerate(like):
            past_run(out, number, other)
        named = [each if isinstance(each, Path) else past_run(out, 100 + n, each) for n, each in enumerate((a, b))]
        capsys.readouterr()
        code = blackstart(["compare", *map(str, named), "--json"])
        return code, json.loads(capsys.readouterr().out)

    return call


@pytest.mark.parametrize(
    ("changed", "named", "said"),
    [
        ({"verdict": "failed"}, "verdict", "verdict failed (was passed)"),
        ({"availability": 0.96}, "availability", "availability of the load 96.00 % (was 99.70 %)"),
        ({"lost": 1}, "lost_writes", "acknowledged writes lost 1 (was 0)"),
        ({"detected": 4.0}, "detected", "detected 4.0 s (was 0.9 s)"),
        ({"writes": 3.1}, "writes", "writes back 3.1 s (was 1.4 s)"),
        ({"writes": None}, "writes", "writes back not in this run (was 1.4 s)"),
        ({"copies": 9.0}, "copies", "three durable copies 9.0 s (was 2.3 s)"),
        ({"whole": 31.0}, "whole", "fully replicated 31.0 s (was 20.3 s)"),
        ({"elections": 40}, "elections", "elections 40 (was 3)"),
    ],
)
def test_a_regression_is_named(compared: Compared, changed: dict[str, Any], named: str, said: str) -> None:
    before, after = Past(), replace(Past(), **changed)
    code, answer = compared(before, after)
    assert (code, answer["worse"], answer["summary"]) == (1, [named], f"Worse: {said}.")


def test_an_improvement_is_no_regression(compared: Compared) -> None:
    code, answer = compared(Past(writes=9.0, lost=2), Past())
    changes = {row["name"]: row["change"] for row in answer["rows"]}
    assert (code, answer["worse"], changes["writes"], changes["lost_writes"]) == (0, [], "better", "better")


def test_noise_is_not_named(compared: Compared) -> None:
    after = Past(availability=0.9955, detected=1.2, writes=1.9, copies=3.3, whole=22.0, p99_ms=195.0, elections=6)
    after = replace(after, faults=(("power-off", "storage-b2", 21.5),))
    code, answer = compared(Past(), after)
    assert (code, answer["worse"], answer["different"]) == (0, [], [])
    assert answer["summary"] == "Nothing got worse beyond normal variation between runs."


def test_more_runs_tell_what_is_usual(compared: Compared) -> None:
    """Three seconds until writes are back are news, unless the same code took as long before."""
    like = tuple(Past(seed=seed, writes=2.9 if seed == 2 else 1.4) for seed in range(2, 12))
    others = (Past(writes=9.0, commit="another"), Past(writes=9.0, rate=900.0), Past(writes=9.0, runtime="simulated"))
    code, answer = compared(Past(), Past(writes=3.1, commit="new", p99_ms=99.0), (*like, *others))
    assert (code, answer["like_a"], answer["worse"]) == (1, 10, ["p99_ms"])
    assert compared(Past(seed=8), Past(seed=9, writes=5.0, commit="new"))[1]["worse"] == ["writes"]


@pytest.mark.parametrize(
    ("changed", "said"),
    [
        ({"playbook": "bit-rot"}, "playbook az-power-off / bit-rot"),
        ({"topology": "large"}, "topology small / large"),
        ({"runtime": "simulated"}, "runtime docker / simulated"),
        ({"rate": 900.0}, "load rate 240.0 / 900.0"),
    ],
)
def test_what_is_not_the_same_experiment_is_said_first(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], changed: dict[str, Any], said: str
) -> None:
    runs = past_run(tmp_path, 1), past_run(tmp_path, 2, replace(Past(), **changed))
    assert blackstart(["compare", *map(str, runs)]) == 0
    first = capsys.readouterr().out.splitlines()[0]
    assert first == f"Not the same experiment, which may be the reason for all that follows: {said}."


def test_other_faults_need_more_runs(compared: Compared) -> None:
    """Where seeds draw the faults, two runs differ by what struck them."""
    code, answer = compared(Past(), Past(faults=(("power-off", "storage-a1", 5.0),) * 4, writes=9.0))
    assert (code, answer["worse"], len(answer["different"])) == (3, [], 1)
    assert answer["summary"].startswith("Not comparable")
    assert compared(Past(seed=5), Past(faults=(), lost=1))[1]["worse"] == ["lost_writes"]
    like = tuple(Past(seed=seed) for seed in range(10, 20))
    assert compared(Past(seed=8), Past(seed=9, faults=(), writes=9.0), like)[1]["worse"] == ["writes"]


def test_alarms_are_early_late_missed_or_false() -> None:
    """As the judge words it: the reader of its promises must know every way to break one."""
    fault = FaultRecord(name="f", kind="power-off", injected_s=30.0, healed_s=50.0)
    fired = {"early": 20.0, "late": 99.0, "slow": 40.0, "false": 40.0}
    alarms = [AlarmRecord(name=f"cfa-zone-{name}", fired_s=at, cleared_s=at + 60) for name, at in fired.items()]
    alarms[0] = AlarmRecord(name="cfa-zone-early", fired_s=20.0, cleared_s=51.0)
    probes = [Probe(boot=1.0, az="a", endpoint="e", endpoint_az=name, op="get", key="k", outcome="ok", ms=1.0)
              for name in (*fired, "missed")]  # fmt: skip
    promised = [
        {"name": f"cfa-zone-{name}", "within": 30.0, "clears_within": 10.0}
        for name in ("early", "late", "slow", "missed")
    ]
    expect = grade({"alarms": promised, "quiet": ["cfa-zone-false"]}, alarms, [fault], probes, "completed")
    base = Past(expect=tuple(expect)).as_verdict()
    found = {figure.key: figure.read(base).number for figure in FIGURES if figure.key.startswith("alarms")}
    assert found == {"alarms_early": 1, "alarms_late": 2, "alarms_missed": 1, "alarms_false": 1}


def test_the_manual_has_the_margins() -> None:
    units = {"availability": "", "p50_ms": " ms", "p99_ms": " ms"} | dict.fromkeys(("detected", "writes"), " s")
    units |= dict.fromkeys(("copies", "whole"), " s")
    page = (DOCS / "reference/playbooks.md").read_text()
    for figure in FIGURES:
        least = f"{figure.least:.1f}{units[figure.key]}" if figure.key in units else f"{figure.least:g}"
        least = f"{figure.least:.2%}".replace("%", " %") if figure.good_share else least
        title = "alarms early, late, missed, false" if figure.key.startswith("alarms") else figure.title
        assert f"\n| {title} | {figure.share * 100:g} % | {least} |\n" in page


def test_a_run_without_anything_is_not_recorded() -> None:
    texts = {figure.read(Verdict(verdict="invalid")).text for figure in FIGURES}
    assert texts == {"not recorded", "no fault"}


def test_runs_are_named_by_where_they_lie(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    first = past_run(Path("runs"), 1)
    assert blackstart(["compare", "previous", "latest"]) == 2
    assert "az-power-off was played only once below" in capsys.readouterr().err
    past_run(Path("runs"), 2, Past(playbook="bit-rot"))
    last = past_run(Path("runs"), 3, Past(lost=1))
    for names in (("previous", "latest"), (first.name, last.name), (str(first), "latest")):
        capsys.readouterr()
        assert blackstart(["compare", *names, "--json"]) == 1
        answer = json.loads(capsys.readouterr().out)
        assert (answer["a"], answer["b"]) == (str(first.resolve()), str(last.resolve()))
    assert blackstart(["compare", "latest"]) == 2
    (last / "verdict.json").unlink()
    assert blackstart(["compare", "previous", "latest"]) == 2
    assert "has no verdict.json; `blackstart recheck" in capsys.readouterr().err


@pytest.mark.slow
def test_a_planted_bug_is_named_and_another_seed_is_not(compared: Compared, tmp_path: Path) -> None:
    """Three real game days, in which every zone loses its power."""
    playbook = str(PLAYBOOKS / "plants" / "region-blink.yaml")
    for name, more in (("a", ["1"]), ("b", ["2"]), ("bug", ["1", "--plant", "ack-before-fsync"])):
        blackstart(["run", playbook, "--runtime", "simulated", "--out", str(tmp_path / name), "--seed", *more])
    a, b, bug = (next((tmp_path / name).iterdir()) for name in ("a", "b", "bug"))
    assert RunDir.open(a).read_plan().runtime == "simulated"
    assert compared(a, b)[1]["worse"] == compared(b, a)[1]["worse"] == []
    code, answer = compared(a, bug)
    assert (code, answer["worse"]) == (1, ["verdict", "check linearizability", "check invariants", "lost_writes"])
    assert answer["different"] == ["seeded bug none / ack-before-fsync"]
