"""``blackstart fault selftest``."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence

from blackstart._shared.command_line.terminal import console, results
from blackstart._shared.documents.problems import suggest
from blackstart.errors import ExitCode, InputError
from cluster.runtime import ON_MACHINES, Runtime, choose, remote_kinds
from cluster.selftest import TOPOLOGY, selftest, testable
from cluster.topology import parse


def run_selftest(kinds: Sequence[str], runtime: str | None, flags: Mapping[str, str], *, as_json: bool) -> int:
    """Test the given faults, or all, and print each outcome. Returns the exit code."""
    for kind in kinds:
        if kind not in testable():
            raise InputError(f"the self-test has no fault '{kind}'{suggest(kind, testable())}")
    chosen = _with_real_nodes(runtime, flags)
    wanted = [kind for kind in testable() if not kinds or kind in kinds]
    people = console() if as_json else results()
    outcomes = []
    for outcome in selftest(chosen, wanted, console().print):
        outcomes.append(outcome)
        line = f"{outcome.result:11} {outcome.kind:18} {outcome.detail}"
        people.print(line, markup=False, highlight=False, soft_wrap=True)
    if as_json:
        print(json.dumps({"schema": 1, "runtime": chosen.kind, "outcomes": [one._asdict() for one in outcomes]}))
    seen = {outcome.result for outcome in outcomes}
    if seen == {"passed"}:
        return ExitCode.PASSED
    return ExitCode.FAILED if "failed" in seen else ExitCode.INCONCLUSIVE


def _with_real_nodes(runtime: str | None, flags: Mapping[str, str]) -> Runtime:
    real = (*ON_MACHINES, *remote_kinds())
    if runtime is None or runtime in real:
        chosen = choose(runtime, parse(TOPOLOGY), flags)
        if chosen.kind in real:
            return chosen
    raise InputError("the self-test needs the runtime docker, local or kubernetes", hint="See 'blackstart doctor'.")
