"""``blackstart cluster grow``: more storage nodes for a cluster that runs."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Annotated

import typer

from blackstart._shared.command_line.options import AsJson, ClusterOption, ForceOption
from blackstart._shared.command_line.terminal import results
from blackstart._shared.phrases import counted
from blackstart.errors import InputError
from chaos.commands.progress import working
from cluster.commands import ownership
from cluster.commands.ownership import ClusterId
from cluster.growth import plan_growth
from cluster.runtime.base import Cluster
from cluster.runtime.control import Control, ControlError
from cluster.topology import RACK_NODES_MAX, ROLES

EXAMPLE = "Write --add storage=1,az=b or storage=2,rack=b1; without a place, every zone gets so many."
STALLED_S = 60.0
"""How long the command waits for the next replica."""

Add = Annotated[
    list[str], typer.Option(metavar="storage=1,az=b", help="How many, and in which zone or rack. Repeatable.")
]


def grow(
    add: Add,
    cluster: ClusterId = None,
    option: ClusterOption = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Add storage nodes, and wait until they have their share of replicas. Exit code 1 while they do not."""
    from cluster.gameday.actions import growth

    wanted = [parse(text) for text in add]
    made = ownership.attach_to_change(ownership.one_name(cluster, option), force=force)
    ownership.refuse_regions(made, "grow")
    ownership.refuse_engines(made, "grow")
    places = [each for count, place in wanted for each in ([place] if place else made.topology.azs) * count]
    try:
        planned = plan_growth(list(made.nodes.values()), places)
    except ValueError as error:
        raise InputError(f"cluster {made.id}: {error}") from None
    starting = f"starting {', '.join(node.name for node in planned)}"
    with Control(made.peers, made.key, made.id) as control, working(starting) as status:
        names = growth.grow(made, control, [node.rack for node in planned])
        held, filled = wait_until_filled(made, control, names, status.update)
    if as_json:
        added = {name: {"rack": made.nodes[name].rack, "replicas": held[name]} for name in names}
        print(json.dumps({"schema": 1, "cluster": made.id, "added": added, "filled": filled}))
    else:
        for name in names:
            said = f"{name} was added to {made.id} in rack {made.nodes[name].rack}"
            results().print(f"{said}, and has {counted(held[name], 'replica')}", soft_wrap=True)
        if not filled:
            results().print("more follow automatically; a group with a missing member waits for it", soft_wrap=True)
    if not filled:
        raise typer.Exit(1)


def parse(text: str) -> tuple[int, str]:
    """Parse ``--add`` into a node count and a rack or zone (empty for every zone). Raises :class:`InputError`."""
    terms = [term.partition("=") for term in text.replace(" ", "").split(",")]
    given = {name: value for name, _, value in terms}
    if "archive" in given:
        raise InputError(
            f"--add {text}: the archive of a running cluster cannot grow",
            hint="Deleting backups makes room. For a new cluster, the topology's disks.archive sets the size.",
        )
    if others := [name for name in given if name in ROLES and name != "storage"]:
        raise InputError(
            f"--add {text}: only storage nodes can be added",
            hint=f"The topology says how many {others[0]} nodes there are.",
        )
    if len(given) < len(terms) or not all(given.values()) or not {"storage"} <= set(given) <= {"storage", "az", "rack"}:
        raise InputError(f"--add {text} is not understood", hint=EXAMPLE)
    if not re.fullmatch(r"[0-9]{1,2}", given["storage"]) or not 1 <= int(given["storage"]) <= RACK_NODES_MAX:
        raise InputError(f"--add {text}: 1 to {RACK_NODES_MAX} nodes can be added at once", hint=EXAMPLE)
    place = given.get("rack", given.get("az", ""))
    if not place.startswith(given.get("az", "")):
        raise InputError(f"--add {text}: that rack is not in that zone", hint=EXAMPLE)
    return int(given["storage"]), place


def wait_until_filled(
    made: Cluster, control: Control, names: Sequence[str], tell: Callable[[str], object]
) -> tuple[dict[str, int], bool]:
    """Wait for rebalancing; return each new node's replica count, and whether it finished."""
    from cluster.gameday.actions.growth import POLL_S, acting_status

    held, progress_at = dict.fromkeys(names, 0), time.monotonic()
    while True:
        before, acting = dict(held), acting_status(control, made)
        filled = all(name in acting["heard"] and name not in acting["filling"] for name in names)
        for name in names:
            with suppress(ControlError):
                held[name] = len(control.call(name, "status")["replicas"])
        progress_at = progress_at if held == before else time.monotonic()
        if filled or time.monotonic() - progress_at > STALLED_S:
            return held, filled
        tell(f"replicas moved so far: {sum(held.values())} (Ctrl-C: rebalancing continues)")
        time.sleep(POLL_S)
