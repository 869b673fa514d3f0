#!/usr/bin/env bash
# What can be checked on Linux for macOS and Windows: wheels of every dependency, and the calls that the source makes.
set -euo pipefail
cd "$(dirname "$0")/../.."
home=$(mktemp -d)
trap 'rm -rf "$home"' EXIT

.venv/bin/python -m pip install --quiet --disable-pip-version-check --target "$home" uv
for platform in aarch64-apple-darwin x86_64-pc-windows-msvc; do
  for python in 3.11 3.13; do
    "$home/bin/uv" pip compile pyproject.toml --quiet --only-binary :all: --python .venv/bin/python \
      --python-platform $platform --python-version $python --extra load --extra postgresql --extra mysql --extra formats >/dev/null
    echo "wheels exist for $platform and Python $python"
  done
done

# Real nodes, and what starts and breaks them.
linux_only='^(chaos/machines/(agent/|weight/(groups|obstacles)\.py)|cluster/(real/(fdatasync|scheduling|world)\.py|store/files\.py|runtime/swarm/))'
.venv/bin/mypy --platform darwin --no-warn-unreachable --no-warn-unused-ignores --no-error-summary --cache-dir "$home/mypy" >"$home/errors" || [ $? = 1 ]
grep -qE "$linux_only" "$home/errors" || { echo "mypy did not see even Linux's own calls" >&2; exit 1; }
if grep -vE "$linux_only" "$home/errors"; then exit 1; fi
