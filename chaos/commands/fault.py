"""``blackstart fault``: inject, list and revert ad hoc faults on a running cluster."""

from __future__ import annotations

import json
from http import HTTPStatus
from pathlib import Path
from typing import Annotated, Any, NamedTuple

import typer

from blackstart._shared.documents.problems import suggest
from blackstart._shared.documents.units import format_duration
from blackstart.errors import Deviation, ExitCode, InputError, PlatformError
from chaos.commands import remote
from chaos.commands.operating.environment import Environment, TargetsOption
from chaos.commands.options import AsJson, ClusterOption, ForceOption
from chaos.commands.terminal import console, results
from chaos.faults.registry import faults
from chaos.machines.record import known_ids, load
from chaos.machines.registry import machine_of, machine_types
from chaos.nemesis.availability import listed, missing
from chaos.nemesis.healing import heal_all
from chaos.nemesis.journal import Journal
from chaos.nemesis.lockout import refuse_if_locked
from chaos.nemesis.one_fault import by_hand, one_action_playbook, options_in
from chaos.planning.guard import BeyondBudget
from chaos.playbook import Playbook
from cluster.gameday import selftest as test
from cluster.gameday.ad_hoc import inject_on_cluster
from cluster.gameday.commands.ownership import attach_to_change
from cluster.runtime import ON_MACHINES, attach, choose, list_clusters, remote_kinds
from cluster.runtime.base import Cluster, NoSuchCluster
from cluster.runtime.embedded import EmbeddedCluster, ServerRefused
from cluster.topology import parse
from reports.rundir.clock import boot_s

app = typer.Typer(add_completion=False, no_args_is_help=False, help="List, inject and heal ad hoc faults.")
OR_UNSAFE = "Active faults count too (blackstart fault list). Choose fewer targets, or use --unsafe."


@app.callback()
def group() -> None:
    """List, inject and heal faults on a running cluster."""


class ListedFault(NamedTuple):
    """An active fault, as shown by ``fault list``."""

    id: str
    cluster: str
    kind: str
    name: str
    targets: list[str]
    expires_in_s: float


def in_force(machine_id: str) -> list[ListedFault]:
    """The active faults of a cluster or of a target file's nodes."""
    if record := load(machine_id):
        directory = record.directory
    elif isinstance(cluster := attach(machine_id), EmbeddedCluster):
        active = cluster.ask("GET", "/faults")
        return [ListedFault(f["id"], machine_id, f["action"], "by hand", f["targets"], f["ends_in_s"]) for f in active]
    else:
        directory = cluster.state_dir
    now, entries = boot_s(), Journal(directory).entries()
    return [ListedFault(e.id, e.cluster, e.kind, e.name, list(e.targets), e.expires_boot_s - now) for e in entries]


@app.command("list")
def list_faults(cluster: ClusterOption = None, as_json: AsJson = False) -> None:
    """List the faults, the machines that support each, what this host lacks for them, and the active ones."""
    ids = [cluster] if cluster is not None else sorted({*list_clusters(), *known_ids()})
    entries = []
    for one in ids:
        try:
            entries += in_force(one)
        except NoSuchCluster:
            if cluster is not None:
                raise  # otherwise it is just being created or removed
    machines = machine_types()
    available: dict[str, dict[str, Any]] = {
        kind: {
            "about": about,
            "missing": missing(fault),
            "machines": [name for name, machine in machines.items() if not fault.missing(machine)],
        }
        for kind, (about, fault) in listed().items()
    }
    if as_json:
        active = [{**entry._asdict(), "expires_in_s": round(entry.expires_in_s, 1)} for entry in entries]
        print(json.dumps({"schema": 1, "kinds": sorted(faults()), "available": available, "active": active}))
        return
    out, width = results(), max(map(len, available))
    for kind, row in available.items():
        mark, why = ("MISS", f" ({row['missing']})") if row["missing"] else ("ok  ", "")
        out.print(f"{mark}  {kind:{width}} {row['about']}{why}", markup=False, soft_wrap=True)
    out.print(f"\n{'works on':{width}}  {'  '.join(machines)}", soft_wrap=True)
    for kind, row in available.items():
        cells = [("yes" if name in row["machines"] else "-").ljust(len(name)) for name in machines]
        out.print(f"{kind:{width}}  {'  '.join(cells)}".rstrip(), soft_wrap=True)
    out.print()
    for e in entries:
        left = max(0.0, e.expires_in_s)
        out.print(f"{e.cluster}  {e.id}  {e.kind}  {', '.join(e.targets)}  expires in {left:.0f}s", markup=False)
    if not entries:
        out.print("no fault is active")


@app.command()
def heal(
    cluster: ClusterOption = None,
    targets: TargetsOption = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Undo every fault that the journal knows of; idempotent, also after the controller was killed."""
    Environment(cluster=cluster, targets=targets).check()
    if targets is not None:
        from chaos.systems.external.ad_hoc import revert_ad_hoc

        what, name, otherwise = "targets", str(targets), ""
        done = [Undone(e.id, e.kind, e.name, error) for e, _, error in revert_ad_hoc(targets, force=force)]
    else:
        it = attach_to_change(cluster, force=force)
        what, name, otherwise = "cluster", it.id, f", or: blackstart cluster down {it.id}"
        done = heal_everything(it)
    stuck = [one for one in done if one.error is not None]
    if as_json:
        print(json.dumps({"schema": 1, what: name, "healed": [one._asdict() for one in done]}))
    else:
        out = results()
        for one in done:
            out.print(f"{one.id} {one.kind} '{one.name}': {one.error or 'undone'}", markup=False)
        if not done:
            others = "; blackstart fault list shows those of other files" if what == "targets" else ""
            out.print(f"{what} {name}: no fault is active{others}", markup=False)
    if stuck:
        raise PlatformError(f"{len(stuck)} faults could not be undone; run it again{otherwise}")


class Undone(NamedTuple):
    """The result of reverting a fault."""

    id: str
    kind: str
    name: str
    error: str | None


def heal_everything(it: Cluster) -> list[Undone]:
    """Revert all active faults of a cluster."""
    if isinstance(it, EmbeddedCluster):
        return [Undone(fault["id"], fault["action"], "by hand", None) for fault in it.ask("DELETE", "/faults")]
    machine = machine_of(it)
    done = heal_all(machine, Journal(it.state_dir))
    if all(one.error is None for one in done):
        machine.drop_tables()
    return [Undone(one.entry.id, one.entry.kind, one.entry.name, one.error) for one in done]


@app.command()
def inject(
    kind: Annotated[str, typer.Argument(help="power-off, partition, api-fault or another of 'fault list'.")],
    select: Annotated[
        list[str] | None,
        typer.Option(help="Targets: az=b, rack=b1, role=storage, node=storage-a1. Repeatable. api-fault: all routers."),
    ] = None,
    mode: Annotated[str, typer.Option(help="all, one, count(2), random(2), leader-of(TABLE).")] = "all",
    lasting: Annotated[str, typer.Option("--for", help="How long, such as 30s; then it is reverted.")] = "30s",
    options: Annotated[str, typer.Option("--with", help="The fault's options as YAML, such as '{how: reset}'.")] = "{}",
    seed: Annotated[int, typer.Option(min=0, help="For random choices.")] = 1,
    unsafe: Annotated[bool, typer.Option("--unsafe", help="Allow several zones, or loss of quorum.")] = False,
    cluster: ClusterOption = None,
    targets: TargetsOption = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Inject one fault; the reaper reverts it when it expires, even after this command has exited.

    Exits with 3 if its effect is not confirmed. The fault is left active then, too.
    """
    refuse_if_locked()
    select = select or []
    playbook = one_action_playbook(kind, select, mode, lasting, options, unsafe=unsafe)
    Environment(cluster=cluster, targets=targets).check()
    it = targets or attach_to_change(cluster, force=force)
    what, name = ("targets", str(it)) if isinstance(it, Path) else ("cluster", it.id)
    try:
        if isinstance(it, EmbeddedCluster):
            wanted = {"action": kind, "select": select, "mode": mode, "for": lasting, "seed": seed, "unsafe": unsafe}
            effect = it.ask("POST", "/faults", {**wanted, "with": options_in(options, kind)})
        else:
            effect = inject_now(it, playbook, seed)
    except BeyondBudget as error:
        raise InputError(by_hand(error.message), hint=OR_UNSAFE) from None
    except ServerRefused as error:
        if error.status != HTTPStatus.CONFLICT:
            raise
        raise InputError(error.reason, hint=OR_UNSAFE) from None  # its own hint is for requests over HTTP
    after = format_duration(playbook.safety.lease)
    ending = f"It expires after {after}; sooner: blackstart fault heal --{what} {name}"
    if kind == "bit-rot":
        ending = "It is never undone: the database has to find and repair it."
    seen = f"{effect['state']}: {effect['detail']}"
    if as_json:
        print(json.dumps({"schema": 1, what: name, **effect}))
    else:
        results().print(seen, markup=False)
    if effect["state"] != "confirmed":
        raise Deviation(f"the effect of {kind} is {seen}", hint=f"The fault was injected and is left active. {ending}")
    if not as_json:
        results().print(ending, markup=False)


def inject_now(it: Cluster | Path, playbook: Playbook, seed: int) -> dict[str, Any]:
    """Inject and verify one ad hoc fault, after a blast-radius check. Its journaled lease lasts its full duration."""
    if isinstance(it, Path):
        from chaos.systems.external.ad_hoc import inject_on_targets

        fault_id, active, effect = inject_on_targets(it, playbook, seed)
    else:
        fault_id, active, effect = inject_on_cluster(it, playbook, seed)
    return {"id": fault_id, "targets": list(active.action.targets), "state": effect.state, "detail": effect.detail}


@app.command()
def selftest(
    kinds: Annotated[list[str] | None, typer.Argument(help="Only these; by default all, plug-ins included.")] = None,
    runtime: Annotated[
        str | None, typer.Option(help="docker, local or kubernetes; by default the first that works.")
    ] = None,
    as_json: AsJson = False,
    context: remote.Context = None,
    namespace: remote.Namespace = None,
    image: remote.Image = None,
    storage_class: remote.StorageClass = None,
) -> None:
    """On a temporary cluster: inject each fault, SIGKILL the controller, and prove nodes and host unchanged."""
    for kind in kinds or ():
        if kind not in test.testable():
            raise InputError(f"the self-test has no fault '{kind}'{suggest(kind, test.testable())}")
    real, flags = (*ON_MACHINES, *remote_kinds()), remote.flags_of(context, namespace, image, storage_class)
    if runtime not in (None, *real) or (chosen := choose(runtime, parse(test.TOPOLOGY), flags)).kind not in real:
        raise InputError("the self-test needs the runtime docker, local or kubernetes", hint="See 'blackstart doctor'.")
    wanted = [kind for kind in test.testable() if not kinds or kind in kinds]
    outcomes, out = [], console() if as_json else results()
    for one in test.selftest(chosen, wanted, console().print):
        outcomes.append(one)
        out.print(f"{one.result:11} {one.kind:18} {one.detail}", markup=False, highlight=False, soft_wrap=True)
    if as_json:
        print(json.dumps({"schema": 1, "runtime": chosen.kind, "outcomes": [one._asdict() for one in outcomes]}))
    seen = {one.result for one in outcomes}
    if seen != {"passed"}:
        raise typer.Exit(ExitCode.FAILED if "failed" in seen else ExitCode.INCONCLUSIVE)
