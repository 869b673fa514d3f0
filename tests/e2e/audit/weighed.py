"""A controller with a CPU weight whose container spins on every core: ``weighed.py NAME DOCKER-ARGUMENTS...``.

It prints its container's id, and ends when its input does.
"""

import os
import subprocess
import sys

from chaos.machines.weight.groups import cpu_weight
from chaos.machines.weight.parents import parent_of_system

SPIN = f"for _ in {' '.join('x' * 4 * os.cpu_count())}; do while :; do :; done & done; wait"

name, *arguments = sys.argv[1:]
with cpu_weight(lambda text: print(text, file=sys.stderr)):
    start = ["docker", "run", "--detach", f"--name={name}", f"--cgroup-parent={parent_of_system()}"]
    subprocess.run([*start, *arguments, "sh", "-c", SPIN], check=True)
    sys.stdin.read()
    subprocess.run(["docker", "rm", "--force", name], check=True, stdout=subprocess.DEVNULL)
