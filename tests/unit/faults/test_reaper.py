"""The reaper's loop, in this process."""

import os

from blackstart.fault import Spec
from chaos.nemesis import reaper
from chaos.nemesis.journal import Journal
from tests.helpers.platform.machines import PaperMachine, inject


def test_a_damaged_journal_entry_does_not_keep_another_fault_active(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    machine = PaperMachine(tmp_path)
    monkeypatch.setattr(reaper, "attach", lambda _: machine)
    inject(machine, "restart", Spec("restart", ("a",), {}), lease_s=0.0)
    assert machine.down == {"a"}
    Journal(tmp_path).path("f9").write_text("{")
    assert reaper.main([machine.id, str(os.getpid()), "-1"]) == 4
    assert machine.down == set()
    assert "f9.json" in capsys.readouterr().out
