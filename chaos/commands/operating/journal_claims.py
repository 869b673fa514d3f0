"""Derives claims and a verdict from the journal that a Chaos Toolkit experiment leaves. Pure.

The journal's own status is ``completed`` even if every action failed, or the steady state was never met.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

from blackstart.claims import Claim, Decision, Stop, as_id, decide

Record = Mapping[str, Any]
"""A part of a journal."""


def decision_on(journal: Record, accepted: Collection[str] = ()) -> Decision:
    claims = list(_of_hypothesis(journal))
    claims += [_of_activity(run["activity"]["type"], run) for run in journal.get("run") or ()]
    claims += [_of_activity("rollback", run) for run in journal.get("rollbacks") or ()]
    return decide(claims, "The experiment", accepted=accepted, stop=_stop(journal))


def _stop(journal: Record) -> Stop | None:
    if journal["status"] == "interrupted":
        return Stop("interrupted", "a signal or an activity ended the experiment")
    if journal["status"] != "completed":
        return Stop("aborted", f"Chaos Toolkit gives the status '{journal['status']}'")
    before = journal["steady_states"].get("before")
    if before and not before["steady_state_met"]:
        return Stop("aborted", "Chaos Toolkit did not run the method")
    return None


def _of_hypothesis(journal: Record) -> Iterator[Claim]:
    states = journal["steady_states"]
    if (before := states.get("before")) and not before["steady_state_met"]:
        yield Claim("steady-state:before", "untested", f"there was no steady state to begin with: {_unmet(before)}")
        return
    during = [state for state in states.get("during") or () if state]
    after = [states["after"]] if states.get("after") else []
    if during:
        yield _of_states("during", during)
    if after:
        yield _of_states("after", after)
    if not during and not after and journal["status"] == "completed":
        yield Claim("steady-state", "untested", "the experiment checks none during or after its method", excluded=True)


def _of_states(when: str, states: Sequence[Record]) -> Claim:
    name = f"steady-state:{when}"
    readings = sum(len(state["probes"]) for state in states)
    for state in states:
        if not state["steady_state_met"]:
            return Claim(name, "refuted", f"{when} the method, {_unmet(state)}", readings)
    return Claim(name, "held", f"the steady state held {when} the method", readings)


def _unmet(state: Record) -> str:
    # Chaos Toolkit stops at the first probe that does not hold.
    return f"the probe '{state['probes'][-1]['activity']['name']}' did not hold"


def _of_activity(kind: str, run: Record) -> Claim:
    name = run["activity"]["name"]
    if trouble := _trouble(run):
        return Claim(as_id(f"{kind}:{name}"), "untested", f"the {kind} '{name}' {trouble}")
    return Claim(as_id(f"{kind}:{name}"), "held", "its actions ran" if kind == "action" else "", evidence=1)


def _trouble(run: Record) -> str:
    """Why an activity did not do its work; empty if it did. Its output is not quoted, since it may hold secrets."""
    if run.get("status") != "succeeded":
        return "failed" if "status" in run else "did not finish"
    if run["activity"]["type"] != "action":
        return ""  # whatever a probe of the method returns is its measurement
    provider = run["activity"]["provider"]["type"]
    if provider == "process" and run["output"]["status"] != 0:
        return f"exited with {run['output']['status']}"
    if provider == "http" and run["output"]["status"] >= 400:
        return f"got HTTP {run['output']['status']}"
    return ""
