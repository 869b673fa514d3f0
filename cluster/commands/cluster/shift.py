"""``--traffic`` of ``blackstart cluster drain`` and ``undrain``: a zone shift by hand."""

from __future__ import annotations

import json

from blackstart._shared.command_line.terminal import results
from blackstart._shared.phrases import listed, span
from blackstart.errors import InputError
from chaos.machines.claims import current_user
from cluster.runtime.base import Cluster
from cluster.runtime.shift import LEASE_S, read_shift, write_shift
from cluster.supervisor.address import balanced
from cluster.supervisor.process import shift_file_of
from reports.rundir.clock import boot_s


def shift_by_hand(made: Cluster, what: str, *, is_left: bool, as_json: bool) -> None:
    """Leave the zone that ``what`` names, or use it again. Raises :class:`InputError`."""
    from cluster.gameday.shift.decision import by_hand

    zones, zone = made.topology.zones_by_region[made.region], what.removeprefix("az=")
    if zone not in zones:
        raise InputError(
            f"--traffic takes a zone, not '{what}'", hint=f"There are {listed([f'az={az}' for az in zones])}."
        )
    if balanced(made.id) is None:
        hint = "'blackstart cluster up' starts one; on the runtime embedded, with --observe."
        raise InputError(f"cluster {made.id} has no balancer that could leave a zone", hint=hint)
    file, now_s = shift_file_of(made.id), boot_s()
    if (left := read_shift(file).left_zone(now_s)) not in ("", zone):
        hint = f"At most one zone is left at a time: blackstart cluster undrain az={left} --traffic"
        raise InputError(f"the region has left zone {left}", hint=hint)
    write_shift(file, by_hand(zone, current_user(), now_s, is_left=is_left))
    if as_json:
        print(json.dumps({"schema": 1, "cluster": made.id, "left": zone if is_left else None, "for_s": LEASE_S}))
    elif is_left:
        results().print(f"traffic and leaders leave zone {zone} for {span(LEASE_S)}, unless another zone fails")
    else:
        results().print(f"zone {zone} is used again, and no alarm moves traffic for {span(LEASE_S)}")
