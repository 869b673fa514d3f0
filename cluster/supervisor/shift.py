"""The zone shift of a cluster that stays. Its monitor decides; its supervisor and its balancer follow the file."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from canaries.alarms.findings import Finding, Found, finding_rule
from chaos.machines import claims
from cluster.gameday.shift.decision import Probes, decide, in_words
from cluster.runtime.shift import Shift, read_shift, write_shift
from cluster.supervisor.process import shift_file_of
from reports.rundir import Probe
from reports.rundir.events import Emit

ALARM: Final = "zone-shift"
RULE: Final = finding_rule(ALARM, "traffic", "warning", "all zones are used again")


class StandingShift:
    """The monitor's part. A cluster that ``cluster up`` has not given an address has no file, and no shift."""

    def __init__(self, cluster_id: str, state_dir: Path, zones: Sequence[str], emit: Emit) -> None:
        self._file, self._state_dir, self._emit = shift_file_of(cluster_id), state_dir, emit
        self._probes = Probes(zones)
        self._told = ""

    def take(self, probes: Sequence[Probe], now_s: float) -> None:
        self._probes.take(probes, now_s)

    def review(self, now_s: float) -> Found:
        """Decide anew, and say whether a zone is left."""
        shift = self._decided(now_s)
        zone = shift.left_zone(now_s)
        if (text := in_words(shift)) != self._told:
            self._told = text
            self._emit("shift", zone=zone, text=text)
        return {ALARM: Finding(in_words(shift), shift.since_s, frozenset([zone])) if zone else None}

    def _decided(self, now_s: float) -> Shift:
        before = read_shift(self._file)
        shift = decide(before, self._probes, now_s)
        # It would change the result of a game day that has not asked for it.
        if shift == before or not self._file.exists() or (shift.zone and not before.zone and self._is_played_on()):
            return before
        with suppress(OSError):  # a full disk must not end the monitor
            write_shift(self._file, shift)
            return shift
        return before

    def _is_played_on(self) -> bool:
        return any(claim.what == claims.GAME_DAY for claim in claims.uses(self._state_dir))
