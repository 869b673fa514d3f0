"""An audit's negative control: whatever is judged after a fault is first judged without one."""

from __future__ import annotations

from blackstart.errors import Deviation, ExitCode
from chaos.audit.judging.explanations import REMEDIES_WITHOUT_FAULT
from chaos.audit.judging.observation import Observation
from chaos.audit.judging.suspects import journey_suspects
from chaos.audit.planning.gaps import Gap
from chaos.audit.planning.series import BASELINE
from chaos.audit.playing.runner import Runner
from reports.audit.result import WITHOUT_FAULT, Finding


class FlawWithoutFault(Deviation):
    """Raised if the application loses or doubles writes by itself, so that no fault could be blamed for that."""

    exit_code = ExitCode.FAILED

    def __init__(self, kind: str, what: str, run: str = "") -> None:
        super().__init__(what)
        self.finding = Finding(
            id=f"{kind}:{WITHOUT_FAULT}",
            kind=kind,
            what=what,
            affected=[],
            experiments=[BASELINE.name],
            run=run,
            playbook="",
            targets="",
            seen=1,
            plays=1,
            remedy=REMEDIES_WITHOUT_FAULT[kind],
        )


def refuse_flaws(baseline: Observation) -> None:
    """Raises :class:`FlawWithoutFault`."""
    for suspect in journey_suspects(BASELINE, baseline.journey):
        if suspect.kind in REMEDIES_WITHOUT_FAULT:
            raise FlawWithoutFault(suspect.kind, suspect.what, baseline.run)


def try_restart(runner: Runner) -> list[Gap]:
    """Read past the caches without a fault. If that does not work, the later plays go without it, which is a gap."""
    runner.sandbox.say("reading the journeys' writes after a restart of callers and caches, without a fault")
    for _ in range(2):  # the first may meet a limit on logins, or a busy host
        seen = runner.play(BASELINE, 1.0)
        refuse_flaws(seen)
        if seen.journey is not None and seen.journey.result == "ok":
            return []
        runner.restart()
    runner.layout.callers_and_caches = ()
    why = seen.trouble if seen.journey is None else seen.journey.why
    return [Gap("caches", f"even without a fault, {why}")]
