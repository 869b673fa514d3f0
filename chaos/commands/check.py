"""``blackstart check``: checks a recorded history of operations against a consistency model."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import asdict
from pathlib import Path
from typing import Annotated, Any

import typer

from blackstart._shared.command_line.options import AsJson
from blackstart._shared.phrases import counted
from blackstart.claims import Claim, Decision, decide
from blackstart.errors import InputError
from blackstart.history import Model
from chaos.commands.which_run import LATEST, PREVIOUS, RUNS, game_day
from reports.judges.checkers.evidence import History
from reports.judges.checkers.workloads.recognition import built_in_models
from reports.judges.checkers.workloads.registry import BUILT_IN, workload_named
from reports.judges.checkers.workloads.runs import judge_run, operations_for
from reports.judges.checkers.workloads.verdict import recognise_and_judge
from reports.judges.histories import runs
from reports.judges.histories.files import read_file
from reports.rundir import CheckResult, Finding, RunDir
from reports.rundir.verdict import STATES

app = typer.Typer(add_completion=False)

_VALIDITY = {"passed": ("valid", True), "failed": ("not valid", False), "invalid": ("unknown", None)}
"""Jepsen's terms for each verdict, in text and in JSON."""
_MODELS = ", ".join(built_in_models()).replace("bounded-staleness", "bounded-staleness(5s)")
_VALUE_WIDTH = 300


@app.command()
def check(
    file: Annotated[str, typer.Argument(help="A Jepsen history (EDN, JSON or log), a run directory, or 'latest'.")],
    model: Annotated[str, typer.Option(help=f"One of {_MODELS}.")],
    workload: Annotated[
        str | None, typer.Option(help=f"One of {', '.join(BUILT_IN)}, or a plug-in. By default it is recognised.")
    ] = None,
    export: Annotated[
        Path | None, typer.Option(help="Also write a run's history to this new .edn or .json file, in Jepsen's form.")
    ] = None,
    as_json: AsJson = False,
) -> None:
    """Check a recorded history against a consistency model.

    The exit code is 0 if it is valid, 1 if it is not, 2 if it is unreadable, and 3 if the answer is unknown.
    """
    promised, path = Model.parse(model), Path(file)
    names_run = path.is_dir() or (not path.exists() and (file in (LATEST, PREVIOUS) or (RUNS / file).is_dir()))
    if names_run and workload is None:
        workload = _plug_in_of(game_day(file))
    _refuse_unknown(promised, workload)
    if names_run:
        directory = game_day(file).history
        history = History.read(directory) if directory.is_dir() else History([])
        if export:
            _export(history, promised, export)
        workload, result = judge_run(history, promised, workload)
    elif export:
        raise InputError(f"{file} is not a run", hint="Give a run directory, or leave out --export.")
    else:
        try:
            workload, result = recognise_and_judge(read_file(path), promised, workload)
        except InputError as error:
            raise InputError(_printable(f"{file}: {error.message}"), hint=error.hint) from None
    decision = decision_on(result)
    word, valid = _VALIDITY[decision.word]
    if as_json:
        answer: dict[str, Any] = {"schema": 1, "valid": valid, "model": model, "workload": workload, "why": result.why}
        answer |= {"headline": decision.sentence, "claims": [asdict(claim) for claim in decision.claims]}
        print(json.dumps(answer | {"operations": result.looked_at, "anomalies": result.findings}, skipkeys=True))
    else:
        print(_printable(f"{word} ({workload or 'empty'}, {model}): {decision.sentence}"))
        for finding in result.findings:
            show_finding(finding, map(_describe, finding["operations"]))
    raise typer.Exit(decision.exit_code)


def _plug_in_of(run: RunDir) -> str | None:
    """A run's workload if that is a plug-in, which cannot be recognised from the history."""
    promises = run.read_plan().promises
    if promises is None or promises.workload in BUILT_IN:
        return None
    return promises.workload


def _refuse_unknown(model: Model, workload: str | None) -> None:
    if workload is not None and "." in workload:
        workload_named(workload)  # a plug-in has models of its own, which are checked with the history
        return
    if model.name not in built_in_models():
        raise InputError(
            f"there is no model {model.name!r}", hint=f"Use one of {_MODELS}, or a plug-in's with --workload."
        )
    if workload is not None and workload not in BUILT_IN:
        raise InputError(f"there is no workload {workload!r}", hint=f"Use one of {', '.join(BUILT_IN)}.")


def decision_on(result: CheckResult) -> Decision:
    """The verdict on the one claim of a check: that the model explains the history."""
    return decide([Claim(result.name, STATES[result.result], result.why, result.looked_at)], "The history")


def show_finding(finding: Finding, example: Iterable[str]) -> None:
    print("\n" + _printable(f"{finding['anomaly']} ({counted(finding['count'], 'time')}): {finding['what']}"))
    for line in (*(f"    {line}" for line in example), *(f"  {line}" for line in finding["explanation"])):
        print(_printable(line))


def _printable(text: str) -> str:
    """Escape control characters: somebody else's history must not control the terminal."""
    return text if text.isprintable() else repr(text)[1:-1]


def _describe(operation: dict[str, Any]) -> str:
    value = json.dumps(operation["value"], skipkeys=True)
    value = value if len(value) <= _VALUE_WIDTH else value[:_VALUE_WIDTH] + " ..."
    where = ", ".join(f"{name} {operation[name]}" for name in ("line", "process", "key") if operation[name] is not None)
    return f"#{operation['index']} ({where}): {operation['outcome']} {operation['f']} {value}"


def _export(history: History, model: Model, path: Path) -> None:
    if damage := history.damage():
        raise InputError(damage, hint="An export would pass for the whole history; leave out --export.")
    try:
        runs.export(runs.events_of(operations_for(history, model)), path)
    except OSError as error:
        raise InputError(f"cannot write {path}: {error.strerror}", hint="Name a new file.") from None
