"""Docker engines of a test's own, each as much a machine as namespaces make one.

Each has its own network, process ids, boot clock, ``/run``, ``/tmp`` and home, so nothing works because the controller
happens to see the same file or process. Their network has no way to or from this machine's: only their sockets are
shared. The first is named by a context, the second by ``ssh://``, the third by ``tcp://`` with TLS.
"""

from __future__ import annotations

import contextlib
import os
import secrets
import shutil
import signal
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from chaos.machines.docker.engine import at_once
from chaos.machines.docker.helper import helper_image
from chaos.machines.docker.images.builder import Images
from cluster.runtime.image import load_image
from cluster.runtime.swarm.dial import connect
from tests.helpers.blackstart import wait_until

MACHINE = """
# These are private copies of the machine's mounts, which would keep the disks and networks of its containers busy.
awk '$2 ~ "^/(var/lib/docker/|run/.*netns/)" {print $2}' /proc/self/mounts | xargs -r umount --lazy --no-mtab
set -e
mount -t tmpfs run /run
mkdir /run/door /run/data /run/sshd
mount --bind "$1" /run/door
mount -t tmpfs data /run/data
for own in /tmp /etc/docker /var/lib/docker "$HOME"; do mount -t tmpfs own "$own"; done
ip link set lo up
hostname "$2"
cd /run/door
sh -c 'LISTEN_FDS=1 LISTEN_PID=$$ exec "$@" 3<&0 </dev/null' sh dockerd --data-root /run/data --cgroup-parent "/$2" \
    --host unix:///run/docker.sock --host unix:///run/door/docker.sock \
    --host fd:// --tlsverify --tlscacert ca.pem --tlscert cert.pem --tlskey key.pem
exit
"""
"""Its standard input is a port of this machine's loopback."""

SSHD = """
HostKey /run/door/key
AuthorizedKeysFile /run/door/key.pub
AuthenticationMethods publickey
StrictModes no
PermitUserRC no
SetEnv PATH={path}
"""
SSH = """
IdentityFile {home}/key
IdentityAgent none
UserKnownHostsFile {home}/known_hosts
KexAlgorithms curve25519-sha256
ProxyCommand nsenter --target {pid} --mount --net /usr/sbin/sshd -i -f /run/door/sshd_config
"""


@dataclass(frozen=True)
class Machine:
    """``pid`` is that of its first process, whose end is the end of all."""

    pid: int
    address: str
    url: str
    port: int

    def run(self, *argv: str) -> str:
        return _run("nsenter", "--target", str(self.pid), "--net", *argv)

    def docker(self, *words: str) -> str:
        return _run("docker", "--host", self.url, *words)


def _run(*argv: str) -> str:
    done = subprocess.run(argv, capture_output=True, text=True, check=False, timeout=120)
    assert done.returncode == 0, f"{' '.join(argv)}: {done.stderr}"
    return done.stdout.strip()


@contextlib.contextmanager
def _machine(number: int, keys: Path) -> Iterator[Machine]:
    name, door = f"engine-{secrets.token_hex(3)}", Path(tempfile.mkdtemp(prefix="engine-"))
    spaces = ["--net", "--uts", "--pid", "--mount-proc", "--time", f"--boottime={1000 * number}", "--kill-child"]
    shutil.copytree(keys, door, dirs_exist_ok=True)
    with (door / "log").open("wb") as log, socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        parent = subprocess.Popen(
            ["setpriv", "--pdeathsig=KILL", "unshare", *spaces, "sh", "-c", MACHINE, "sh", str(door), name],
            stdin=listener.fileno(),
            stdout=log,
            stderr=log,
            cwd="/",
        )
    children = ["ps", "-o", "pid=", "--ppid", str(parent.pid)]
    try:
        said = (door / "log").read_text
        wait_until(lambda: "API listen on" in said(), 120, said)
        yield Machine(int(_run(*children)), f"198.51.100.{number}", f"unix://{door}/docker.sock", port)
    finally:
        for pid in subprocess.run(children, capture_output=True, check=False).stdout.split():
            os.kill(int(pid), signal.SIGKILL)
        parent.wait(60)
        shutil.rmtree(door)
        root = Path("/sys/fs/cgroup")
        for top in (root / name, *root.glob(f"*/{name}")):
            for group, _, _ in os.walk(top, topdown=False):
                os.rmdir(group)


def share_images(first: Machine, *others: Machine) -> None:
    """Each would build them for itself, on the same few cores."""
    with contextlib.closing(connect(first.url)) as api, tempfile.TemporaryDirectory() as aside:
        first.docker("save", "--output", f"{aside}/image", *at_once(Images(api).ensure, (load_image(), helper_image())))
        at_once(lambda other: other.docker("load", "--input", f"{aside}/image"), others)


def _make_keys(home: Path) -> None:
    """One key for both ends of SSH, and one certificate that is authority, server and client."""
    home.mkdir(mode=0o700)
    _run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"{home}/key")
    (home / "known_hosts").write_text(f"second {(home / 'key.pub').read_text()}")
    (home / "sshd_config").write_text(SSHD.format(path=os.environ["PATH"]))
    request = "openssl req -x509 -nodes -newkey rsa:2048 -subj /CN=test -addext subjectAltName=IP:127.0.0.1"
    _run(*request.split(), "-keyout", f"{home}/key.pem", "-out", f"{home}/cert.pem")
    shutil.copy(home / "cert.pem", home / "ca.pem")


@contextlib.contextmanager
def engines(home: Path) -> Iterator[tuple[dict[str, Machine], dict[str, str]]]:
    """Three that are in no Swarm, by the names that a topology gives them; and the variables of who reaches them."""
    _make_keys(home)
    with contextlib.ExitStack() as stack:
        first, *others = machines = [stack.enter_context(_machine(number, home)) for number in (1, 2, 3)]
        first.run("ip", "link", "add", "lan", "type", "bridge")
        first.run("iptables", "-I", "FORWARD", "-i", "lan", "-o", "lan", "-j", "ACCEPT")
        for other in others:
            first.run(*f"ip link add to{other.pid} up master lan type veth peer name lan netns {other.pid}".split())
        for machine in machines:
            machine.run("ip", "address", "add", f"{machine.address}/24", "dev", "lan")
            machine.run("ip", "link", "set", "lan", "up")
        _run("docker", "--config", str(home), "context", "create", "first", "--docker", f"host={first.url}")
        (home / "ssh_config").write_text(SSH.format(home=home, pid=others[0].pid))
        (home / "ssh").write_text(f'#!/bin/sh\nexec {shutil.which("ssh")} -F {home}/ssh_config "$@"\n')
        (home / "ssh").chmod(0o700)
        places = ("first", "ssh://root@second", f"tcp://127.0.0.1:{others[1].port}")
        env = {
            "DOCKER_CONFIG": str(home),
            "DOCKER_CERT_PATH": str(home),
            "DOCKER_HOST": f"unix://{home}/none",  # a command that names no engine must not find the machine's own
            "PATH": f"{home}:{os.environ['PATH']}",
        }
        yield dict(zip(places, machines, strict=True)), env
