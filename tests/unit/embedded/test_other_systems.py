"""What runs in one process does so where Python lacks what only Linux has."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

from tests.helpers.places import ROOT

WITHOUT = """
import os, select, signal, socket, time

for module, names in {
    time: ("CLOCK_BOOTTIME",),
    os: ("sched_getaffinity", "fdatasync", "posix_fallocate", "posix_fadvise", "memfd_create", "pidfd_open", "setns",
         "unshare", "eventfd", "copy_file_range", "getxattr", "setxattr", "O_DIRECT", "O_TMPFILE", "O_PATH"),
    select: ("epoll",),
    socket: ("SOCK_CLOEXEC", "SOCK_NONBLOCK", "SO_BINDTODEVICE", "TCP_USER_TIMEOUT"),
    signal: ("pidfd_send_signal", "sigtimedwait", "sigwaitinfo"),
}.items():
    for name in names:
        vars(module).pop(name, None)
"""
DAY = """
title: Elsewhere
load: {rate: 30, keys: 20}
canaries: {interval: 500ms, window: 1500ms}
targets: {dark: {select: az=b}}
method: [{name: dark, action: power-off, targets: dark, at: 1s, for: 1s}]
report: {before: 2s, after: 3s}
"""
SERVE = """
from blackstart.testing import Server
with Server() as server, server.database() as database:
    assert database.client().list_tables()["TableNames"] == []
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "arguments",
    [
        ["-m", "blackstart", "run", "day.yaml", "--runtime", "embedded", "--out", "runs"],
        ["-m", "blackstart", "explore", "--seeds", "1"],
        ["-c", SERVE],
    ],
    ids=["run", "explore", "serve"],
)
def test_other_systems_lack_these(tmp_path, arguments):
    (tmp_path / "sitecustomize.py").write_text(WITHOUT)
    (tmp_path / "day.yaml").write_text(DAY)
    paths = os.pathsep.join([str(tmp_path), str(ROOT)])
    environment = {**os.environ, "PYTHONPATH": paths, "XDG_STATE_HOME": str(tmp_path)}
    done = subprocess.run(
        [sys.executable, *arguments], cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=120
    )
    assert done.returncode == 0, done.stderr[-2000:]
