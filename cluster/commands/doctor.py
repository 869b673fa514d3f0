"""What ``blackstart doctor`` tries of the runtimes."""

from __future__ import annotations

import sys
from collections.abc import Iterator

from chaos.commands.deployer import Diagnosis
from cluster.runtime import ON_MACHINES, runtime_of_kind, smoke


def runtimes() -> Iterator[Diagnosis]:
    """Check the prerequisites of the docker and local runtimes, then try each. One usable runtime is enough. Their
    error messages include the remedy."""
    usable = []
    for kind in ON_MACHINES:
        runtime = runtime_of_kind(kind)
        missing = runtime.missing() or smoke.attempt(runtime, note)
        if missing is None:
            usable.append(kind)
        yield Diagnosis(f"runtime {kind}", missing is None, missing or "usable", needed=False)
    neither = "neither is usable, and one is enough: do what one of the two lines says"
    yield Diagnosis("a runtime", bool(usable), ", ".join(usable) or neither)


def note(what: str, done: int, total: int) -> None:
    """Announce a slow step, such as building an image."""
    if done == 0:
        print(f"{what} ...", file=sys.stderr)
