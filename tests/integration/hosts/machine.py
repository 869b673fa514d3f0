"""A host in miniature, as a node of the local runtime: sshd and a service, in namespaces and on a disk of their own.

``machine.py KEYS --config FILE``. Its ``/run`` is its own, and sshd reads nothing of the machine's configuration.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

keys, config = Path(sys.argv[1]), json.loads(Path(sys.argv[-1]).read_text())
subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "run", "/run"], check=True)
subprocess.run(["mount", "-t", "tmpfs", "shm", "/dev/shm"], check=True)  # a killed libfaketime leaves files there
for directory in ("/run/sshd", "/run/data"):
    os.mkdir(directory)
subprocess.run(["mount", "--move", config["data"], "/run/data"], check=True)
Path("/run/sshd_config").write_text(
    f"""
    ListenAddress {config["listen"]}:2222
    HostKey {keys}/host
    AuthorizedKeysFile {keys}/user.pub
    TrustedUserCAKeys {keys}/user.pub
    AuthenticationMethods publickey
    StrictModes no
    PermitUserRC no
    SetEnv HOME=/run PATH={Path(sys.executable).parent}:/usr/bin:/bin
    """
)
subprocess.run(["/usr/sbin/sshd", "-f", "/run/sshd_config", "-E", "/run/sshd.log"], check=True)
service = subprocess.Popen(json.loads((keys / "start.json").read_text()), stdout=subprocess.PIPE)
service.stdout.readline()
while not os.path.exists("/run/sshd.pid"):
    os.sched_yield()
with open(config["events"], "a") as events:
    events.write('{"event": "ready"}\n')
service.wait()
os.execvp("sleep", ["sleep", "infinity"])
