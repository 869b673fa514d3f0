"""Builds the disk of a Debian guest from packages, with a wheel of this checkout installed. Needs root."""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

from chaos.machines.docker.images.native import cache
from tests.helpers.places import ROOT

SUITE = os.environ.get("SUITE", "trixie")
PACKAGES = (
    "linux-image-cloud-amd64,initramfs-tools,systemd-sysv,udev,dbus,apparmor,openssh-server,sudo,"
    "docker.io,docker-cli,nftables,iptables,iproute2,e2fsprogs,libfaketime,python3-venv"
)
VENV = "/opt/blackstart-venv"


def run(*argv: str | Path) -> str:
    return subprocess.run(argv, check=True, stdout=subprocess.PIPE, text=True).stdout


def debian() -> Path:
    """The guest's root directory, which is kept between runs."""
    root = cache() / "vm" / f"{SUITE}-{hashlib.sha256(PACKAGES.encode()).hexdigest()[:8]}"
    if not root.exists():
        draft = root.with_suffix(f".{os.getpid()}")
        draft.mkdir(parents=True)
        run("unshare", "--mount", "mmdebstrap", "--variant=minbase", f"--include={PACKAGES}", SUITE, draft)
        run("chroot", draft, "python3", "-m", "venv", VENV)
        draft.rename(root)
    return root


def install_blackstart(root: Path) -> None:
    """Packages are downloaded outside the guest, where pip's settings apply."""
    wheels = root / "wheels"
    shutil.rmtree(wheels, ignore_errors=True)
    pip = (sys.executable, "-m", "pip", "--quiet")
    run(*pip, "wheel", "--no-deps", "--no-build-isolation", "--wheel-dir", wheels, ROOT)
    (ours,) = wheels.iterdir()
    version = run("chroot", root, "python3", "--version").split()[1]
    run(*pip, "download", "--only-binary=:all:", "--python-version", version, "--dest", wheels, ours)
    inside = ("chroot", root, f"{VENV}/bin/pip", "--isolated", "install", "--no-index", "--find-links=/wheels")
    run(*inside, "--force-reinstall", "--no-deps", "blackstart")
    run(*inside, "blackstart")
    shutil.rmtree(wheels)


def build(directory: Path) -> None:
    """Write ``disk``, ``vmlinuz``, ``initrd.img``, the SSH key ``key`` and ``known_hosts``."""
    root = debian()
    install_blackstart(root)
    shutil.copytree(Path(__file__).with_name("files"), root, dirs_exist_ok=True)
    for name in ("service.py", "store_client.py"):
        shutil.copy(ROOT / "tests/integration/hosts" / name, root / "srv")
    shutil.copy(ROOT / "tests/e2e/audit/weighed.py", root / "srv")
    run("ssh-keygen", "-qt", "ed25519", "-N", "", "-f", directory / "key")
    shutil.copy(directory / "key.pub", root / "etc/ssh/authorized_keys")
    (directory / "known_hosts").write_text(f"guest {(root / 'etc/ssh/ssh_host_ed25519_key.pub').read_text()}")
    run("chroot", root, "sh", "/srv/configure.sh")
    for name in ("vmlinuz", "initrd.img"):
        shutil.copy(root / name, directory)
    run("mkfs.ext4", "-q", "-d", root, directory / "disk", "12G")
