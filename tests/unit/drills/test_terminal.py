"""What the facilitator's terminal says, and when."""

import io
import socket
import threading
from contextlib import nullcontext
from unittest.mock import Mock

import pytest
from rich.console import Console

from chaos.cli import run as blackstart
from chaos.commands.compose.private_copy import PrivateCopy
from chaos.commands.drills.flags import Addresses
from chaos.commands.drills.pages import hosted
from chaos.commands.following.live import Display
from chaos.commands.run import play
from chaos.commands.show import time_text
from chaos.engine.environment import Handover
from chaos.engine.game import GameDay
from chaos.engine.system import RunOptions
from cluster.gameday.planning.prepare import prepare
from tests.helpers.blackstart import wait_until
from tests.helpers.platform.drills import PLAYBOOK, DrilledSystem, outage

ORDINARY = "{title: t, targets: {b: {select: az=b}}, method: [{action: crash, targets: b, for: 2s}]}"
TWO_LIMITS = """
title: t
targets: {b: {select: az=b}}
method:
  - action: one-of
    faults:
      - {action: crash, targets: b, until: mitigated, for: 2m}
      - {action: pause, targets: b, until: mitigated, for: 3m}
"""


def prepared_from(tmp_path, text, seed=1):
    (tmp_path / "drill.yaml").write_text(text + "safety: {max-duration: 15m}")
    return prepare(str(tmp_path / "drill.yaml"), seed=seed)


@pytest.mark.parametrize(("text", "limit"), [(PLAYBOOK, "2m"), (TWO_LIMITS, "2m to 3m")])
def test_the_players_limit_does_not_tell_which_fault_was_drawn(tmp_path, text, limit):
    said = {time_text(prepared_from(tmp_path, text, seed)) for seed in range(4)}
    assert said == {f"at most 15m in all; the players have {limit} from the injection"}


@pytest.mark.parametrize("text", [PLAYBOOK, ORDINARY])
def test_a_wrong_port_is_refused_before_the_copy_starts(tmp_path, monkeypatch, capsys, text):
    monkeypatch.setattr(PrivateCopy, "started_for", lambda *_: pytest.fail("the copy was started"))
    (tmp_path / "drill.yaml").write_text(text)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        words = ["--targets=targets.yaml", "--compose=compose.yaml", f"--port={taken.getsockname()[1]}"]
        assert blackstart(["run", str(tmp_path / "drill.yaml"), *words]) == 2
    assert "already in use" in capsys.readouterr().err


@pytest.mark.parametrize("is_terminal", [False, True])
def test_a_long_verification_is_not_silent(tmp_path, monkeypatch, is_terminal):
    monkeypatch.setattr("chaos.commands.following.live.SILENT_S", 0.01)
    out = io.StringIO()
    console = Console(file=out, width=120, force_terminal=is_terminal, _environ={"TERM": "xterm"})
    with Display(prepared_from(tmp_path, PLAYBOOK), console) as display:
        display.take({"t": 49.0, "event": "phase", "phase": "verify", "state": "begin"})
        wait_until(lambda: "still verifying the data" in out.getvalue())


@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
def test_a_thread_that_fails_before_the_run_keeps_the_drill_from_passing(tmp_path):
    def crash():
        wiper = threading.Thread(target=Mock(side_effect=OSError("no disk")), name="wiper")
        wiper.start()
        wiper.join()

    def game_day(prepared, options, stop, listener, progress):
        return GameDay(prepared, options, stop, listener, DrilledSystem(prepared.plan.nodes, stop, outage(0, 30), 10))

    environment = Mock(handed_over=lambda: nullcontext(Handover()), game_day=game_day)
    prepared, out = prepared_from(tmp_path, PLAYBOOK), Console(file=io.StringIO())
    with hosted(environment, prepared, Addresses(), out, has_players=False) as drill:
        crash()
        _, verdict = play(environment, prepared, RunOptions(out=tmp_path), out, None, no_human=True, drill=drill)
    assert verdict.exit_code != 0
    assert "the thread 'wiper' failed: OSError: no disk" in " ".join(verdict.why)
    assert all(fault.injected_s is None for fault in verdict.faults)
