"""Boots the guest with QEMU. It can reach nothing, and only its SSH port is forwarded, from loopback."""

from __future__ import annotations

import re
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from tests.helpers.blackstart import wait_until

BOOT_S = 600
LOGIN_S = 120
"""Beside a spinner with a CPU weight, the guest's sshd gets a tenth of an emulated processor."""
SSH_CONFIG = """\
Host guest
  HostName 127.0.0.1
  Port {port}
Host peer
  HostName 203.0.113.2
  ProxyJump guest
Host *
  User root
  BatchMode yes
  ConnectTimeout 20
  HostKeyAlias guest
  IdentityAgent none
  IdentityFile {directory}/key
  UserKnownHostsFile {directory}/known_hosts
"""


@dataclass
class Guest:
    directory: Path

    def run(self, script: str, user: str = "root", login_s: int = LOGIN_S) -> subprocess.CompletedProcess[str]:
        argv = ["ssh", "-F", self.directory / "ssh", f"-oConnectTimeout={login_s}", f"{user}@guest", script]
        return subprocess.run(argv, input="", capture_output=True, text=True, check=False)

    def is_up(self) -> bool:
        """QEMU accepts connections before the guest does, and may leave them unanswered."""
        return self.run("true", login_s=20).returncode == 0

    def output(self, script: str, user: str = "root", code: int = 0) -> str:
        done = self.run(script, user)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout


@contextmanager
def booted(directory: Path) -> Iterator[Guest]:
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    (directory / "ssh").write_text(SSH_CONFIG.format(port=port, directory=directory))
    # Without the processor's support, /dev/kvm may exist but run an ordinary kernel slower than emulation does.
    kvm = ("-accel", "kvm") if re.search(r"\b(vmx|svm)\b", Path("/proc/cpuinfo").read_text()) else ()
    argv = [
        *("qemu-system-x86_64", "-nodefaults", "-display", "none", "-serial", "file:console.log"),
        # One processor: with two, QEMU 7.2's emulation races with a kernel that patches its own code.
        *(*kvm, "-accel", "tcg", "-cpu", "Westmere", "-m", "4G"),
        *("-kernel", "vmlinuz", "-initrd", "initrd.img", "-device", "virtio-rng-pci"),
        *("-append", "root=/dev/vda rw console=ttyS0 net.ifnames=0 mitigations=off norandmaps"),
        *("-drive", "file=disk,format=raw,if=virtio,cache=unsafe"),
        *("-nic", f"user,model=virtio-net-pci,restrict=on,net=192.0.2.0/24,hostfwd=tcp:127.0.0.1:{port}-:22"),
    ]
    guest = Guest(directory)
    with subprocess.Popen(argv, cwd=directory) as qemu:
        try:
            console = (directory / "console.log").read_text
            wait_until(lambda: qemu.poll() is not None or guest.is_up(), BOOT_S, console)
            guest.output("systemctl start multi-user.target")
            yield guest
            guest.output("sync")
        finally:
            qemu.kill()
