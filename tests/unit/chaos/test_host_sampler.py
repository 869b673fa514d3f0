"""Whose CPU time is whose, on a made-up ``/proc`` and on the real one."""

import os
import subprocess
import sys

import pytest

from chaos.engine.host_sampler import KERNEL_THREAD, CpuAccounting, Ticks, sample_between
from chaos.engine.run_delay import RunDelay

CONTAINER = "0::/docker/" + "ab" * 32
PROCESSES = {
    # name: (pid, parent, cgroup, command line, mounts)
    "init": (1, 0, "", "", ""),
    "kworker": (2, 0, "", "", ""),
    "dockerd": (3, 1, "", "", ""),
    "controller": (10, 1, "", "", ""),
    "load (driver)": (11, 10, "", "", ""),
    "worker": (12, 11, "", "", ""),
    "subreaper": (5, 1, "", "", ""),
    "reaper": (13, 5, "", "reaper bs123456", ""),
    "node": (14, 3, CONTAINER, "", "/state/bs123456/node.json"),
    "compiler": (20, 1, "", "", "/state/bs123456/disk"),
    "stranger": (21, 3, CONTAINER, "", "/blackstart-bs000000 /dev/.blackstart"),
    "exe": (22, 3, "", "set-ipv6", ""),
    "kubelet": (24, 1, "", "", ""),
    "copy": (25, 3, CONTAINER, "", "/blackstart-bs654321 /dev/.blackstart"),
    "iptables": (23, 22, "", "", ""),
}


@pytest.mark.parametrize(
    ("unmarked", "others"),
    [
        ("nowhere", ["subreaper", "compiler", "stranger", "kubelet"]),
        ("containers", ["subreaper", "compiler", "kubelet"]),
        ("pods", ["subreaper", "compiler"]),
        ("anywhere", []),
    ],
)
def test_a_process_is_anothers_only_on_evidence(tmp_path, unmarked, others):
    (tmp_path / "stat").write_text("cpu  1 2 3 4 5 6 7 8 0 0\n")
    for name, (pid, parent, *texts) in PROCESSES.items():
        (home := tmp_path / str(pid)).mkdir()
        flags = KERNEL_THREAD if name == "kworker" else 0
        ticks = f"{1 << pid} 0 {1 << 14 if name == 'subreaper' else 0} 0"  # it has waited for an earlier node
        (home / "stat").write_text(f"{pid} ({name}) S {parent} 0 0 0 0 {flags} 0 0 0 0 {ticks} 0 0 1 0 {pid}")
        for file, text in zip(("cgroup", "cmdline", "mountinfo"), texts, strict=True):
            (home / file).write_text(text)
    for name, waited_s in {"load (driver)": 1, "stranger": 2, "compiler": 4, "kworker": 8}.items():
        (thread := tmp_path / f"{PROCESSES[name][0]}/task/{PROCESSES[name][0]}").mkdir(parents=True)
        (thread / "schedstat").write_text(f"1 {waited_s * 10**9} 1")
    accounting = CpuAccounting(10, "bs123456", unmarked, tmp_path, {"bs654321"})
    ticks = accounting.read()

    def among(total):
        return [name for name, (pid, *_) in PROCESSES.items() if total >> pid & 1]

    assert among(ticks.own) == [
        "controller",
        "load (driver)",
        "worker",
        "reaper",
        "node",
        "copy",
    ]
    assert among(ticks.other) == others
    assert ticks.waited / os.sysconf("SC_CLK_TCK") == 1 + 2 * ("stranger" not in others) + 4 * (
        "compiler" not in others
    )
    assert (ticks.total, ticks.busy, ticks.steal) == (36, 19, 8)
    for name in ("node", "compiler"):
        (tmp_path / str(PROCESSES[name][0]) / "stat").unlink()
    assert accounting.read() == ticks, "what has ended must not hide the time of those that go on"


def test_whoever_reaps_a_containers_process_is_not_charged_with_its_life(tmp_path):
    def write(pid, name, parent, ticks, of_children):
        (tmp_path / str(pid)).mkdir(exist_ok=True)
        times = f"{ticks} 0 {of_children} 0"
        (tmp_path / str(pid) / "stat").write_text(f"{pid} ({name}) S {parent} 0 0 0 0 0 0 0 0 0 {times} 0 0 1 0 {pid}")

    (tmp_path / "stat").write_text("cpu  1 2 3 4 5 6 7 8 0 0\n")
    write(5, "subreaper", 1, 1, 0)
    write(6, "containerd-shim", 5, 20, 300)
    accounting = CpuAccounting(10, "bs123456", "pods", tmp_path)
    before = accounting.read()
    (tmp_path / "6/stat").unlink()
    write(5, "subreaper", 1, 1, 320 + 7)  # with another child, which no reading has seen
    assert accounting.read().other - before.other == 7


@pytest.mark.parametrize(("group", "above"), [("3:cpu,cpuacct:/pod/app", "cpu/pod"), ("0::/pod/app", "pod")])
def test_a_wait_for_a_core_counts_and_one_for_a_quota_does_not(tmp_path, group, above):
    def read(waited_s, throttled):
        files = {f"proc/7/task/{thread}/schedstat": f"1 {waited_s * 10**9} 1" for thread in (7, 8)}
        files |= {"proc/7/cgroup": group, f"cgroups/{above}/cpu.stat": f"nr_periods 9\nnr_throttled {throttled}"}
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)
        return delay.read_s([7, 9])

    delay = RunDelay(tmp_path / "proc", tmp_path / "cgroups")
    assert delay.read_s([7]) is None
    assert [read(1, 0), read(2, 0), read(5, 3), read(6, 3)] == [2, 4, 4, 6]


def test_ticks_that_a_parent_inherits_at_once_are_bounded_by_what_the_machine_did():
    sample = sample_between(Ticks(0, 0, 0, 0, 0), Ticks(200, 100, 20, 80, 5000), 0, 1)
    assert (sample.own, sample.other, sample.steal, sample.unattributed) == (0.4, 0.1, 0.1, 0.0)


@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")
def test_the_time_of_a_child_that_has_ended_is_the_runs_own():
    accounting = CpuAccounting(os.getpid(), "bs-none", "nowhere")
    before = accounting.read()
    subprocess.run([sys.executable, "-c", "import time\nwhile time.process_time() < 0.2: pass"], check=True)
    assert accounting.read().own - before.own >= 0.15 * os.sysconf("SC_CLK_TCK")
