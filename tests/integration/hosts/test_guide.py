"""The guide to hosts over SSH, followed on three hosts with Debian's etcd."""

import os
import shutil
import subprocess

import pytest

from tests.helpers.blackstart import Blackstart, wait_until
from tests.helpers.places import DOCS
from tests.helpers.platform.guides import follow_guide
from tests.helpers.programs import needs

pytestmark = [pytest.mark.slow, pytest.mark.root, pytest.mark.timeout(600), needs("etcd")]
HOSTS = {"db1": "a", "db2": "b", "db3": "c"}
"""The guide's names for the lab's hosts."""
# Each host has mounts of its own, so this machine's settings and data stay as they are.
START_ETCD = """set -e
cat > /run/etcd.default <<END
ETCD_NAME={name}
ETCD_INITIAL_CLUSTER={members}
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://{address}:2380
ETCD_LISTEN_PEER_URLS=http://{address}:2380
ETCD_ADVERTISE_CLIENT_URLS=http://{address}:2379
ETCD_LISTEN_CLIENT_URLS=http://{address}:2379
END
mount --bind /run/etcd.default /etc/default/etcd
mount -t tmpfs -o uid=etcd,mode=700 etcd /var/lib/etcd
/etc/init.d/etcd start
"""


def configure_ssh(lab, folder):
    """An ``ssh`` in the folder stands in for the reader's own configuration, which ssh reads from a fixed place."""
    aliases = "".join(f"Host {name}\nHostName {lab.nodes[host].address}\n" for name, host in HOSTS.items())
    lab.targets(folder, ssh=aliases)
    config = (folder / "ssh").rename(folder / "ssh_config")
    (folder / "ssh").write_text(f'#!/bin/sh\nexec {shutil.which("ssh")} -F {config} "$@"\n')
    (folder / "ssh").chmod(0o700)
    return folder / "ssh"


def start_etcd(lab, ssh):
    """Started over SSH, the members belong to their hosts, and end with them."""
    addresses = {name: lab.nodes[host].address for name, host in HOSTS.items()}
    members = ",".join(f"{name}=http://{address}:2380" for name, address in addresses.items())
    for name, address in addresses.items():
        subprocess.run([ssh, name, START_ETCD.format(name=name, address=address, members=members)], check=True)
    wait_until(lambda: all(map(is_healthy, addresses.values())), every_s=0.5)


def is_healthy(address):
    ask = ["curl", "--silent", "--fail", "--noproxy", "*", "--max-time", "2", f"http://{address}:2379/health"]
    return subprocess.run(ask, capture_output=True, check=False).returncode == 0


def test_a_reader_with_hosts_gets_what_the_guide_shows(lab, tmp_path):
    start_etcd(lab, configure_ssh(lab, tmp_path))
    page = (DOCS / "game-days/hosts.md").read_text()
    follow_guide(page, Blackstart(tmp_path, "hosts"), PATH=f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
