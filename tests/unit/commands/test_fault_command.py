"""A fault by hand: its flags go through the playbook's checks, and mistakes are told in the words of the flags."""

from __future__ import annotations

import json
from unittest.mock import Mock

import pytest

from blackstart.change import Effect
from blackstart.errors import InputError
from blackstart.nodes import NodeRef
from chaos import cli
from chaos.engine.ad_hoc import AdHocFault
from chaos.nemesis.one_fault import by_hand, errors_as_flags, one_action_playbook
from chaos.planning.guard import BeyondBudget, Impact, enforce
from chaos.planning.plan import make_plan, resolve_late
from chaos.playbook.model import Budget


def playbook(kind: str = "power-off", select: str = "az=b", mode: str = "all", lasting: str = "30s", **more: str):  # type: ignore[no-untyped-def]
    return one_action_playbook(kind, [select], mode, lasting, more.get("options", "{}"), unsafe=False)


@pytest.mark.parametrize(
    ("flags", "text"),
    [
        ({"select": "az="}, "--select: 'az=' is not understood"),
        ({"mode": "foo"}, "--mode: 'foo' is not understood"),
        ({"lasting": "xx"}, "--for: 'xx' is not a duration"),
        ({"lasting": "9h"}, "--for: a lease must be between 2s and 10m"),
        ({"kind": "partition", "options": "{kut: zones}"}, "--with kut: unknown field; did you mean 'cut'?"),
        ({"options": "{unsynced:"}, "--with: not valid YAML"),
        ({"kind": "restart", "options": "{how: reset}"}, "--with: a restart has no options"),
        ({"options": "unsynced"}, "'unsynced' is not written as options are\nWrite --with '{NAME: VALUE}'; the"),
        ({"kind": "partition", "options": "how=reset"}, "Write --with '{how: reset}'."),
        ({"options": "how=reset"}, "Write --with '{NAME: VALUE}'; the names are unsynced, boot-stagger."),
        ({"kind": "poweroff"}, "there is no fault 'poweroff'; did you mean 'power-off'?"),
        ({"kind": "nope"}, "there is no fault 'nope'; there are api-fault, "),
        (
            {"kind": "rolling-restart"},
            "'rolling-restart' is a series of faults, for playbooks\nSingle faults: api-fault",
        ),
    ],
)
def test_mistakes_are_told_of_the_flags(flags: dict[str, str], text: str) -> None:
    with pytest.raises(InputError) as refused:
        playbook(**flags)
    assert text in str(refused.value)
    assert "line " not in str(refused.value)
    assert "method[" not in str(refused.value)


def test_a_mistake_that_two_places_share_is_told_once() -> None:
    with pytest.raises(InputError) as refused:
        playbook(lasting="soon")
    assert str(refused.value).count("--for") == 1


@pytest.mark.parametrize(("lasting", "seconds"), [("30s", 30.0), ("1m", 60.0), ("12", 12.0), ("2.5", 2.5)])
def test_how_long(lasting: str, seconds: float) -> None:
    assert playbook(lasting=lasting).safety.lease == seconds


def test_a_value_stays_what_it_is_whatever_is_in_it() -> None:
    """Braces and commas in a flag end nothing: the action is built, not written and read again."""
    cut = playbook("partition", options='{cut: isolate, from: "az=a,role=storage"}').method[0]
    assert cut.with_.from_ == ["az=a,role=storage"]
    with pytest.raises(InputError, match=r"--mode: 'all\},x:\{y' is not understood"):
        playbook(mode="all},x:{y")
    with pytest.raises(InputError, match="--for: '30s, name: other' is not a duration"):
        playbook(lasting="30s, name: other")


def test_beyond_the_budget_the_advice_is_for_the_hand() -> None:
    impact = Impact(("a", "b"), ("g1",), ())
    with pytest.raises(BeyondBudget) as refused:
        enforce("'power-off 1'", impact, Budget(), unsafe=False)
    said = by_hand(refused.value.message)
    assert (
        "disturbs 2 zones (a, b); the limit is 1; 1 group would lose their write quorum (g1); the limit is none" in said
    )
    assert "playbook" not in said


NODES = [NodeRef(f"{role}-{az}1", role, az, f"{az}1") for az in "ab" for role in ("client", "router", "storage")]


@pytest.mark.parametrize(
    ("select", "mode", "text"),
    [
        ("node=storage-a9", "all", "there is no node 'storage-a9'; did you mean 'storage-a1'?"),
        ("role=storage,az=z", "one", "role=storage,az=z: there is no zone 'z'; there are a, b"),
        ("node=router-a1,az=b", "all", "no node matches all terms; there are router-a1, storage-a1, "),
        ("role=storage", "leader-of(gone)", "--mode leader-of(gone) selects none of storage-a1, storage-b1"),
    ],
)
def test_who_is_not_there_is_told_of_the_flags(select: str, mode: str, text: str) -> None:
    wanted = playbook(select=select, mode=mode)
    with pytest.raises(InputError) as refused, errors_as_flags(wanted, NODES):
        resolve_late(make_plan(wanted, NODES, 1).actions[0], wanted, NODES, 1, [])
    assert text in str(refused.value)
    assert "on-empty" not in str(refused.value)


def test_an_api_fault_needs_a_router_among_those_selected() -> None:
    wanted = playbook("api-fault", select="role=storage", options="{what: throttled}")
    with (
        pytest.raises(InputError, match="there is no router among --select role=storage"),
        errors_as_flags(wanted, NODES),
    ):
        make_plan(wanted, NODES, 1)


@pytest.mark.parametrize(("state", "code"), [("confirmed", 0), ("not-confirmed", 3), ("mismatch", 3)])
def test_only_a_confirmed_fault_exits_with_0(state, code, tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setattr(
        "chaos.systems.ad_hoc.inject_on_targets",
        lambda *_: AdHocFault("h0", Mock(action=Mock(targets=("a",))), Effect(state, "seen")),
    )
    inject = ["fault", "inject", "pause", "--select", "az=a", "--targets", "t.yaml"]
    assert cli.run(inject) == code
    assert "fault heal --targets t.yaml" in "".join(capsys.readouterr())
    assert cli.run([*inject, "--json"]) == code
    said = capsys.readouterr()
    assert (json.loads(said.out)["state"], "left active" in said.err) == (state, bool(code))
