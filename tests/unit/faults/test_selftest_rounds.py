"""What the self-test makes of a machine that reboots during a round."""

from unittest.mock import MagicMock

import pytest

from blackstart.errors import PlatformError
from cluster import selftest


@pytest.fixture
def play(monkeypatch, tmp_path):
    """Each attempt is the fault's effect, and then what else happens: ``reboot``, ``litter`` or ``error``."""

    def play(*attempts):
        coming, now = iter(attempts), []

        def inject(cluster, faults):
            now[:] = next(coming).split()
            if "error" in now:
                raise PlatformError("the controller ended")
            return {"a": (now[0], "")}

        def rebooted():
            if happened := "reboot" in now:
                now.remove("reboot")
            return ["a"] * happened

        monkeypatch.setattr(selftest, "inject_and_die", inject)
        monkeypatch.setattr(selftest, "condition", lambda *_: {"files": ["filler"] * ("litter" in now)})
        monkeypatch.setattr(selftest, "made_by_faults", lambda _: {})
        cluster = MagicMock(nodes=["a"], state_dir=tmp_path, rebooted=rebooted)
        return list(selftest.Rounds(cluster, print).play(["disk-full"]))

    return play


@pytest.mark.parametrize("first", ["confirmed", "mismatch", "error"])
@pytest.mark.parametrize(("second", "result"), [("confirmed", "passed"), ("mismatch", "failed")])
def test_the_repetition_decides(play, first, second, result):
    assert [it.result for it in play(f"{first} reboot", second)] == [result]


@pytest.mark.parametrize("second", ["confirmed", "confirmed litter"])
def test_a_trace_that_outlasts_the_reboot_fails_whatever_the_repetition_does(play, second):
    failure = ("disk-full", "failed", "after a reboot: left behind: files: filler")
    assert play("confirmed litter reboot", second) == [failure]


def test_nothing_is_repeated_without_a_reboot(play):
    assert [it.result for it in play("mismatch", "confirmed")] == ["failed"]
    with pytest.raises(PlatformError, match="controller ended"):
        play("error", "confirmed")


def test_a_machine_that_keeps_rebooting_gets_no_verdict(play):
    with pytest.raises(PlatformError, match="each of 3 attempts"):
        play(*["confirmed reboot"] * 3, "confirmed")
