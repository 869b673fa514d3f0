"""``blackstart cluster deploy``: start, pause, resume or abort a rolling deployment."""

from __future__ import annotations

import contextlib
import json
import time
from typing import TYPE_CHECKING, Annotated, Any

import typer

from blackstart._shared.command_line.broken_pipe import deferred_signals
from blackstart._shared.command_line.options import AsJson, ClusterOption, ForceOption
from blackstart._shared.command_line.terminal import console
from blackstart._shared.phrases import shortened
from blackstart.errors import ExitCode, InputError, Interrupted
from chaos.machines.claims import Use
from chaos.nemesis.journal import Journal
from cluster.commands import ownership
from cluster.gameday.releases.ledger import Ledger
from cluster.gameday.releases.raising import RUNTIMES
from cluster.runtime import Cluster
from cluster.runtime.control import Control

if TYPE_CHECKING:
    from cluster.gameday.playbook.deploy import DeployOptions
    from cluster.gameday.releases.plan import Deployment, Order
    from cluster.gameday.releases.real import RealFleet
    from reports.rundir.vocabulary.database import DeploymentStep


def _option(metavar: str, text: str, default: str | bool = False) -> Any:
    return typer.Option(metavar=metavar, help=text, show_default=default)


def deploy(
    release: Annotated[
        str | None, typer.Argument(help="A wheel, a git reference, a node image, or 'installed' for this code.")
    ] = None,
    cluster: ClusterOption = None,
    label: Annotated[str | None, _option("NAME", "What to call the release.")] = None,
    batch: Annotated[str | None, _option("node|rack|zone", "What is restarted together.", "rack")] = None,
    bake: Annotated[str | None, _option("TIME", "How long to watch after each wave.", "30s")] = None,
    error_rate: Annotated[float | None, _option("SHARE", "Server errors at a router, at most.", "0.005")] = None,
    latency: Annotated[str | None, _option("TIME", "95th percentile at a router, at most.", "250ms")] = None,
    patience: Annotated[str | None, _option("TIME", "How long to wait for full replication.", "2m")] = None,
    previous: Annotated[str | None, _option("RELEASE", "The cluster's original release, if it is missing.")] = None,
    pause: Annotated[bool, typer.Option("--pause", help="Pause the current deployment.")] = False,
    resume: Annotated[bool, typer.Option("--resume", help="Resume a paused deployment.")] = False,
    abort: Annotated[bool, typer.Option("--abort", help="Roll back the current deployment.")] = False,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Deploy a release: one node, one zone, then the others. Exit code 1 if it was rolled back."""
    from cluster.gameday.releases.deployer import plan
    from cluster.gameday.releases.real import RealFleet

    asked = {"label": label, "batch": batch, "bake": bake, "error-rate": error_rate, "latency": latency}
    options = checked(asked | {"patience": patience})
    if [release is not None, pause, resume, abort].count(True) != 1:
        raise InputError("name a release, or one of --pause, --resume and --abort")
    if release is None and (options.model_fields_set or previous):
        raise InputError("a deployment keeps the plan that it began with", hint="For another one, name the release.")
    made = ownership.attach_to_change(cluster, force=force)
    ownership.refuse_regions(made, "deploy")
    ownership.refuse_engines(made, "deploy")
    if made.kind not in RUNTIMES:
        hint = "Start a docker or local cluster, or try: blackstart run rolling-upgrade --runtime embedded"
        raise InputError(f"the nodes of {made.id} share one process, and so one release", hint=hint)
    ledger = Ledger(made.state_dir)
    with Control(made.peers, made.key, made.id) as control:
        fleet = RealFleet(made, control)
        order: Order = "pause" if pause else "abort" if abort else "go"
        if release is None:
            it = give(made, order)
        else:
            number = ledger.draw_number()  # before the build, which may take longer than a concurrent one
            say(f"preparing {release} for {made.id}")
            fleet.original = None if previous is None else fleet.build(previous)
            it = plan(fleet, number, fleet.build(release, options.label), made.nodes, options)
        with ledger.driving(it.number) as alone:
            if alone and not pause:
                it = give(made, order) if release is None else it  # its last driver may have gone on since
                drive(made, fleet, it)
            else:
                told = f"deployment {it.number} was asked to {'resume' if order == 'go' else order}"
                say(f"{told}; 'blackstart cluster status {made.id}' shows how far it is")
    if as_json:
        print(json.dumps({"schema": 1, "cluster": made.id, **described(it)}))
    if not it.under_way and it.state != ("rolled-back" if abort else "done"):
        raise typer.Exit(ExitCode.FAILED)


def checked(asked: dict[str, Any]) -> DeployOptions:
    """Validate the command line's deployment options with the field names and bounds used in playbooks."""
    from pydantic import ValidationError

    from canaries.commands.request import describe
    from cluster.gameday.playbook.deploy import DeployOptions

    try:
        return DeployOptions.model_validate({name: value for name, value in asked.items() if value is not None})
    except ValidationError as error:
        raise InputError("; ".join(map(describe, error.errors()))) from None


def give(made: Cluster, order: Order) -> Deployment:
    """Tell a cluster's unfinished deployment to pause, resume or abort; a stuck one retries its rollback."""
    ledger = Ledger(made.state_dir)
    it = ledger.read()
    if it is None or not it.unfinished:
        raise InputError(f"no deployment is under way on {made.id}", hint=None if it is None else it.says())
    if order == "pause" and it.cause is not None:
        raise InputError("a rollback cannot be paused", hint=it.says())
    ledger.give(it.number, order)
    if it.state == "stuck":
        it.state, it.waited_s = "rolling-back", 0.0
    return it


def drive(made: Cluster, fleet: RealFleet, it: Deployment) -> None:
    """Run a deployment and print its progress. Raises :class:`Interrupted` on a signal, with no node left stopped."""
    from cluster.gameday.releases.deployer import Deployer, Surroundings
    from cluster.gameday.releases.watchers import Watchers

    began, watchers, journal = time.monotonic(), Watchers(made.state_dir), Journal(made.state_dir)

    def tell(told: DeploymentStep) -> None:
        say(f"{time.monotonic() - began:6.1f}s  {told['text']}")
        watchers.tell(told)

    if not watchers.runs:
        say(f"no canaries run, so no alarm can roll it back: blackstart canaries --cluster {made.id}")
    around = Surroundings(watchers.firing, lambda: {node for one in journal.entries() for node in one.targets}, tell)
    deployer = Deployer(it, fleet, Ledger(made.state_dir), around)
    with Use(made.state_dir, "deploy") as use, contextlib.closing(watchers), deferred_signals() as signals:
        while it.under_way:
            if gone := use.told():
                raise Interrupted(gone)
            if signals:
                raise Interrupted(f"deployment {it.number} is suspended and unmonitored", hint=way_on(made))
            time.sleep(deployer.step())
    total, pause_ms = deployer.signals.total, it.longest_pause_s * 1000
    if pause_ms:
        say(f"the longest hand-over of a partition took {pause_ms:.0f} ms")
    if total["answered"]:
        say(f"routers failed {total['failed']} of {total['answered']:,} requests meanwhile")
    elif it.state == "done":
        say("there were no requests, so error rate and latency could not be judged")
    if it.state == "stuck":
        say(way_on(made))


def way_on(made: Cluster) -> str:
    return f"Go on with 'blackstart cluster deploy --cluster {made.id} --resume', or go back with --abort."


def say(text: str) -> None:
    console().print(text, markup=False, highlight=False, soft_wrap=True)


def described(it: Deployment) -> dict[str, Any]:
    """A deployment as JSON."""
    cause = None if it.cause is None else {"kind": it.cause.kind, "text": it.cause.text}
    return {
        "number": it.number, "release": it.release.name, "state": it.state, "doing": it.doing, "changed": it.changed,
        "cause": cause, "longest_pause_s": it.longest_pause_s,
    }  # fmt: skip


def in_status(made: Cluster) -> tuple[dict[str, Any], list[str]]:
    """The deployment's JSON fields and text lines for ``cluster status``."""
    from cluster.gameday.releases.real import running_on

    ledger = Ledger(made.state_dir)
    it = ledger.read()
    if it is None:
        return {"deployment": None}, []
    runs, lines = running_on(made), [it.says()]
    with ledger.driving(it.number) as abandoned:
        if abandoned and it.unfinished:
            lines.append(f"No process is running it. {way_on(made)}")
    for release in dict.fromkeys(runs.values()):
        nodes = [node for node in runs if runs[node] == release]
        lines.append(f"{release} runs on {'all nodes' if len(nodes) == len(made.nodes) else shortened(nodes)}")
    return {"deployment": described(it) | {"driven": not abandoned, "runs": runs}}, lines


def refuse_while_unfinished(made: Cluster) -> None:
    """Raise :class:`InputError` while a deployment is unfinished, for changes that would prevent its rollback."""
    if (it := Ledger(made.state_dir).read()) is not None and it.unfinished:
        raise InputError(it.says(), hint="Nothing was changed: this would prevent a rollback. Let it end first.")
