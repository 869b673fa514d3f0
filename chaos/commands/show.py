"""Prints plans and verdicts on the terminal."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping, Sequence

from rich.console import Console
from rich.markup import escape
from rich.table import Table

from blackstart._shared.command_line.terminal import results
from blackstart._shared.documents.units import format_duration
from blackstart._shared.masking.files import as_settings, shown
from blackstart._shared.phrases import counted, shortened
from chaos.actions import Planned
from chaos.planning.monitor import SystemMonitor
from chaos.planning.prepare import Prepared, practised_by
from chaos.planning.subject import Subject
from chaos.playbook import Playbook
from chaos.playbook.actions import held_until, lasts_until_new_leader, moment_of
from chaos.playbook.model import CanarySpec
from chaos.playbook.probes import StopCondition
from reports.rundir.records import Promises

NARROW = 100
NODES_NAMED_MAX = 12

COLOURS = {
    "passed": "green",
    "failed": "red",
    "ok": "green",
    "unknown": "yellow",
    "skipped": "dim",
    "better": "green",
    "worse": "red",
    "same": "dim",
}


def show_plan(prepared: Prepared, to: Console | None = None) -> None:
    """Print everything that a run of this playbook would do."""
    out = to or results()
    plan, playbook, subject = prepared.plan, prepared.playbook, prepared.subject
    out.print(f"[bold]{escape(plan.title)}[/bold]  [dim]{escape(str(prepared.path))}[/dim]")
    if playbook.description:
        out.print(escape(" ".join(playbook.description.split())), style="dim")
    budget = playbook.safety.budget
    # An external node without a declared zone has its own name as its zone.
    zones = ", ".join(sorted({node.az for node in plan.nodes if node.az not in ("", node.name)}))
    unzoned = [node.name for node in plan.nodes if node.az == node.name]
    members = sum(1 for node in plan.nodes if node.role != "client") - len(unzoned)
    zoned = [f"{counted(members, 'node')} in zone{'s' * (',' in zones)} {zones}"] if zones else []
    facts = [
        ("seed", f"{prepared.seed}{f', random: --seed {prepared.seed} repeats this plan' if prepared.drawn else ''}"),
        *([("variables", ", ".join(as_settings(prepared.variables)))] if prepared.variables else []),
        (subject.noun, f"{subject.name}: {', '.join(zoned + unzoned)}"),
        *subject.facts(),
        ("load", load_text(prepared)),
        *([("promises", promise_text(prepared.promises))] if prepared.promises else []),
        ("canaries", canary_text(playbook.canaries, subject)),
        *([("monitor", monitor_text(prepared.monitor, playbook))] if prepared.monitor else []),
        (
            "budget",
            f"{budget.az} {'zone' if zones else 'node'}{'s' if budget.az != 1 else ''}; "
            f"groups losing quorum: {budget.quorum_loss}; "
            f"losing all copies: {budget.total_loss}" + ("; UNSAFE: not enforced" if playbook.safety.unsafe else ""),
        ),
        (
            "time",
            f"{format_duration(plan.before_s)} before, {format_duration(plan.method_s)} of method, "
            f"{format_duration(plan.after_s)} after{' and until alarms clear' if playbook.expect.alarms else ''}; "
            f"at most {format_duration(playbook.safety.max_duration)} in all",
        ),
        ("lease", f"{format_duration(playbook.safety.lease)}: faults expire within this time if the controller dies"),
        *(("probe", f"{it.asks()} ({it.name})") for it in playbook.steady_state_hypothesis.probes if it.outside),
        *(("held", f"{it.name} ends once {end}") for it in plan.actions if (end := _end_of(it, playbook))),
        *([("drill", drill_text(playbook))] if playbook.is_drill else []),
        *(
            ("waits", f"{it.name} begins when {moment.in_words()}, within {format_duration(moment.within)}")
            for it in plan.actions
            if (moment := moment_of(playbook.method[it.number]))
        ),
        *(("stops if", stop_text(condition)) for condition in playbook.safety.stop_conditions),
    ]
    for name, text in facts:
        out.print(f"  [cyan]{name:>9}[/cyan]  {escape(text)}")
    table = Table(show_edge=False, pad_edge=False, header_style="bold", box=None, padding=(0, 2))
    # On a narrow terminal, one node per line: their names are never cut.
    room = max((len(name) + 1 for action in plan.actions for name in action.targets), default=1)
    for column in ("from", "to", "action", "targets", "undone by"):
        fixed = room if column == "targets" and out.width < NARROW else None
        table.add_column(column, overflow="fold", width=fixed)
    for action in plan.actions:
        table.add_row(*(escape(cell) for cell in action_cells(action, playbook)))
    out.print()
    out.print(table)
    for warning in prepared.warnings:
        out.print(f"[yellow]warning:[/yellow] {escape(warning)}")
    for problem in prepared.unworkable:
        out.print(f"[yellow]invalid:[/yellow] {escape(problem)}")


def _end_of(action: Planned, playbook: Playbook) -> str:
    """What ends a fault before its time; empty if nothing does."""
    written = playbook.method[action.number]
    if lasts_until_new_leader(written):
        return "another node leads"
    return f"{alarm} fires" if (alarm := held_until(written)) else ""


def show_hidden_plan(prepared: Prepared, out: Console) -> None:
    """Print which system a hidden drill will change, and nothing of how."""
    nodes = [node.name for node in prepared.plan.nodes if node.role != "client"]
    facts = {
        "system": f"{prepared.subject.name}: {shortened(nodes, NODES_NAMED_MAX)}",
        "load": load_text(prepared),
        "fault": "one is injected at a hidden time; 'blackstart plan' shows what the playbook can do",
        "time": time_text(prepared),
    }
    out.print("[bold]A drill with a hidden fault[/bold]")
    for name, text in facts.items():
        out.print(f"  [cyan]{name:>9}[/cyan]  {escape(text)}")
    for problem in prepared.unworkable:
        out.print(f"[yellow]invalid:[/yellow] {escape(problem)}")


def time_text(prepared: Prepared) -> str:
    in_all = format_duration(prepared.playbook.safety.max_duration)
    return f"at most {in_all} in all; the players have {prepared.limit_in_words} from the injection"


def load_text(prepared: Prepared) -> str:
    return prepared.subject.load_text(prepared.playbook.load, on_copy=prepared.on_copy)


def drill_text(playbook: Playbook) -> str:
    text = f"the fault ends once the load has been healthy for {format_duration(playbook.drill_settings.well_for)}"
    return f"{text}; a run hides this plan" if playbook.is_hidden else text


def promise_text(promises: Promises) -> str:
    nodes: dict[str, list[str]] = {}
    for node, model in promises.consistency.items():
        nodes.setdefault(model, []).append(f"{node} (read-only)" if node in promises.read_only else node)
    parts = [f"{model} on {', '.join(names)}" for model, names in nodes.items()]
    if promises.loss_window_s:
        parts.append(f"a fault may lose {format_duration(promises.loss_window_s)} of writes")
    return "; ".join(parts)


def stop_text(condition: StopCondition) -> str:
    what = f"the alarm {condition.alarm} is on" if condition.alarm else f"{condition.query} {condition.when}"
    what = f"the probe {condition.probe} fails" if condition.probe else what
    return f"{what} for {format_duration(condition.for_)} ({condition.name})"


def monitor_text(monitor: SystemMonitor, playbook: Playbook) -> str:
    practice = "all its alarms" if playbook.is_drill else ", ".join(practised_by(playbook)) or "no alarm"
    return f"{monitor.run}; practice: {practice}; any other that is critical, or of customers, stops the run"


def canary_text(spec: CanarySpec, subject: Subject) -> str:
    if not spec.enabled:
        return "none"
    who, way = subject.canary_words()
    customers = "; alarms on the load's requests, by table" if spec.customers else ""
    return (
        f"one {who}, a round each {format_duration(spec.interval)} through {way}; alarm below "
        f"{spec.threshold:.0%} in 2 of 3 windows of {format_duration(spec.window)}{customers}"
    )


def options_text(options: Mapping[str, object], join: Callable[[list[str]], str]) -> str:
    """The options that are set. ``join`` writes a list."""

    def text(value: object) -> str:
        if isinstance(value, list):
            return join([text(item) for item in value])
        return f"({options_text(value, join)})" if isinstance(value, dict) else str(value)

    return ", ".join(f"{key}={text(value)}" for key, value in options.items() if value not in (None, 0.0, []))


def action_cells(action: Planned, playbook: Playbook) -> tuple[str, str, str, str, str]:
    """One row of the plan's table."""
    options = options_text(shown(action.options), shlex.join if action.kind == "command" else ", ".join)
    if action.kind == "human":
        who, options = "a person", str(action.options["prompt"])
    elif action.late:
        who = f"{action.target_set} (decided at injection): {playbook.targets[action.target_set].mode}"
    else:
        who = ", ".join(action.targets) or "nobody (on-empty: skip)"
    what = f"{action.name}\n{action.kind} {options}".rstrip()
    return format_duration(action.start_s), format_duration(action.end_s), what, who, action.undo


def show_result(word: str, sentences: Sequence[str], people: Console, *, wraps: bool = True) -> None:
    """Print a verdict's word with its first sentence, and then the others. Commands to copy need ``wraps`` off."""
    style = {"passed": "bold green", "failed": "bold red"}.get(word, "bold yellow")
    people.print(f"[{style}]{word.upper()}[/{style}]  {escape(sentences[0])}")
    for sentence in sentences[1:]:
        people.print(f"  {escape(sentence)}", highlight=False, soft_wrap=not wraps or None)
