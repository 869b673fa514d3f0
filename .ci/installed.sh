#!/usr/bin/env bash
# The platform as a user installs it, outside the checkout and without extras: from a wheel in the simulator and, as
# somebody who is neither root nor in Docker's group, in one process; from a git URL on containers.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)
home=$(mktemp -d)
trap 'rm -rf "$home"' EXIT

environment() { # environment NAME REQUIREMENT...
  "$root/.venv/bin/python" -m venv "$home/$1"
  "$home/$1/bin/pip" install --quiet --disable-pip-version-check "${@:2}"
}

ordinary() { # ordinary COMMAND...: as a user with no privileges, a home of his own and the system's Python
  local drop=()
  ((EUID)) || drop=(setpriv --reuid=65534 --regid=65534 --clear-groups)
  "${drop[@]}" env HOME="$home/user" XDG_STATE_HOME= PATH="$home/user/venv/bin:/usr/bin:/bin" "$@"
}

(cd "$root" && .venv/bin/hatchling build -t wheel -d "$home/dist" >/dev/null)
environment wheel "$(ls "$home"/dist/*.whl)"
environment git "git+file://$root"

# A project that has packages of our names, which must stay its own.
mkdir -p "$home/project/cluster" "$home/project/reports"
echo 'raise SystemExit("the package of the project")' | tee "$home"/project/{cluster,reports}/__init__.py >/dev/null
cd "$home/project"
"$home/wheel/bin/blackstart" run az-power-off --runtime simulated --seed 7
"$home/git/bin/blackstart" run az-power-off --runtime docker

# The example plug-ins, from a copy outside the checkout: on their own machine, and in the simulator.
cp -r "$root/docs/example-plug-in" "$home/plug-in"
(
  cd "$home/plug-in"
  export PATH="$home/wheel/bin:$PATH" STORE="$home/store"
  pip install --quiet --disable-pip-version-check .
  python -c 'import acme.checker, acme.client, acme.fault, acme.machine, acme.system, acme.workload' # also outside the command's own processes
  blackstart run day.yaml --targets targets.yaml
  grep -q "<h2>Database files" runs/*/report.html
  sed 's/{client: acme.store}/{client: acme.store, workload: acme.write-once}/' targets.yaml >write-once.yaml
  blackstart run day.yaml --targets write-once.yaml
  blackstart run day.yaml --runtime simulated --seed 7
  blackstart explore --seeds 2 --with acme.cascade
)

# The manual's example: an application that charges twice when an answer is lost, and its tests, one of which says so.
mkdir "$home/user"
"$root/.venv/bin/python" - "$root/docs/testing-your-application.md" "$home/user" <<'PYTHON'
import re, sys
from pathlib import Path

for name, code in re.findall(r"```python\n# (shop\.py|test_shop\.py)\n(.*?)```", Path(sys.argv[1]).read_text(), re.DOTALL):
    Path(sys.argv[2], name).write_text(code)
PYTHON
chmod 755 "$home"
((EUID)) || chown -R 65534:65534 "$home/user"
cd "$home/user"
ordinary python3 -m venv venv
ordinary pip install --quiet --disable-pip-version-check "$(ls "$home"/dist/*.whl)" boto3 pytest
ordinary pytest -q -p no:cacheprovider >said || true # shown only if it is not the failure that must be
{ grep -q "assert Decimal('1000') == 500" said && grep -q "1 failed, 2 passed" said; } || { cat said; exit 1; }
ordinary blackstart run az-power-off --runtime embedded
