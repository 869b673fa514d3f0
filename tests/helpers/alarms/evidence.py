"""The probes and events of a game day's canaries, from the real rounds and alarms, without a cluster."""

from __future__ import annotations

from collections.abc import Callable

from canaries.alarms.board import AlarmBoard
from canaries.alarms.events import alarm_of, event_of
from canaries.alarms.watchdog import Watchdog
from canaries.dynamodb.plan import STEPS, Rounds
from reports.rundir import Event, Probe

ZONES = ("a", "b", "c")
FAULT_S, HEAL_S, END_S = 9, 21, 45


def canary_evidence(
    silent: Callable[[int], bool] = lambda second: False, end_s: int = END_S
) -> tuple[list[Probe], list[Event]]:
    """Zone b fails for a while. The run begins at boot-clock second 0; in ``silent`` seconds nothing is probed."""
    probes: list[Probe] = []
    events: list[Event] = []
    second = 0

    def emit(event: str, **fields: object) -> None:
        events.append({"event": event, "t": float(second), "boot": float(second), **fields})

    board = AlarmBoard(
        ZONES, 0.0, window_s=3.0, grace_s=2.0, threshold=0.9,
        watchdog=Watchdog(ZONES, dict.fromkeys(ZONES, 15.0), each="zone"),
        judged=lambda window: emit("window", **event_of(window, ZONES)),
    )  # fmt: skip
    emit("canaries", state="begin", **board.described())
    canaries = {az: Rounds(f"canary-{az}", "t", len(ZONES), offset) for offset, az in enumerate(ZONES)}
    for second in range(end_s + 1):
        for change in board.tick(second):
            emit("alarm", **alarm_of(change, 0.9))
        for az, rounds in () if silent(second) or second == end_s else canaries.items():
            rounds.end(current := rounds.begin())
            where = ZONES[current.endpoint]
            down = where == "b" and FAULT_S <= second < HEAL_S
            for step, op in enumerate(STEPS):
                probe = Probe(
                    boot=second + step / 100, az=az, endpoint=where, endpoint_az=where, op=op,  # type: ignore[arg-type]
                    key=current.key.name, ms=1.0, outcome="fail" if down else "ok",
                )  # fmt: skip
                probes.append(probe)
                board.take(probe)
    emit("canaries", state="end")
    for az in ZONES:
        own = [probe for probe in probes if probe.az == az]
        emit("canary", az=az, sent=len(own), good=sum(probe.good for probe in own))
    return probes, events
