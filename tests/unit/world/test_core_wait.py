"""A node learns from the kernel how long it waits for a core."""

from pathlib import Path

import pytest

from cluster.real.core_wait import SCHEDSTAT, WINDOW_S, CoreWait


def test_the_wait_is_the_mean_since_the_last_window(tmp_path: Path) -> None:
    counts = tmp_path / "schedstat"
    counts.write_text("7 4000000 4\n")
    wait = CoreWait(str(counts))
    assert wait.mean_s(0.0) == pytest.approx(0.001)
    counts.write_text("9 4300000 7\n")
    assert wait.mean_s(WINDOW_S / 2) == pytest.approx(0.001)
    assert wait.mean_s(WINDOW_S) == pytest.approx(0.0001)
    assert wait.mean_s(2 * WINDOW_S) == 0.0, "it kept its core all the time"
    wait.close()


def test_a_kernel_that_keeps_no_count_makes_nobody_wait(tmp_path: Path) -> None:
    assert CoreWait(str(tmp_path / "none")).mean_s(0.0) == 0.0


@pytest.mark.skipif(not Path(SCHEDSTAT).exists(), reason="this kernel keeps no count")
def test_the_kernels_own_file_can_be_read_again_and_again() -> None:
    wait = CoreWait()
    assert all(0.0 <= wait.mean_s(now) < 10.0 for now in range(3))
    wait.close()
