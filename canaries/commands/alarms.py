"""``blackstart alarms``: runs the test cases in a file of alarm rules, and exports the rules to Prometheus."""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Annotated, Any

import typer
import yaml

from blackstart._shared.command_line.options import AsJson
from blackstart._shared.documents import source
from blackstart._shared.documents.problems import DocumentError
from blackstart._shared.documents.units import format_duration
from blackstart._shared.phrases import counted, listed
from blackstart.errors import ExitCode, InputError
from canaries.alarms.evaluation import ZONE
from canaries.commands.budgets import print_budgets
from canaries.commands.request import WatchRequest, checked, wanted_by
from canaries.commands.rules import LocatedRules
from canaries.metrics.cases import promtool_tests
from canaries.metrics.export import built_in, exported
from canaries.metrics.grafana import dashboard as for_grafana
from canaries.promtool import file as promtool_file
from canaries.promtool import rule_tests as promtool_rules
from canaries.promtool.origin import ExportedRules
from canaries.rules.file import load, parse
from canaries.rules.rule_tests import CaseOutcome, tried

NO_TESTS = "ok     every rule can fire; the file has no tests"
app = typer.Typer(add_completion=False, help="Test alarm rules, export to Prometheus, show error budgets.")


@app.callback()
def group() -> None:
    """Test the rules for 'blackstart canaries --rules', export them to Prometheus, show error budgets."""


app.command("budgets")(print_budgets)


@app.command("test")
def play_tests(
    file: Annotated[
        str, typer.Argument(metavar="FILE", help="Rules with 'tests' beside them, or a test file of promtool.")
    ],
    watch_file: Annotated[
        str | None, typer.Option("--watch", metavar="FILE", help="Refuse rules that can never fire with this watch.")
    ] = None,
    interval: Annotated[str | None, typer.Option(help="The same for canaries with this --interval.")] = None,
    window: Annotated[str | None, typer.Option(help="The same for canaries with this --window.")] = None,
    as_json: AsJson = False,
) -> None:
    """Run tests of alarm rules. Exit code 1 if an alarm does not fire exactly when expected."""
    asked = {name: value for name, value in (("interval", interval), ("window", window)) if value is not None}
    outcomes, by_moments = played(file, wanted_by(watch_file, (), None, asked) if watch_file or asked else None)
    if as_json:
        told = [{**asdict(outcome), "ok": not outcome.differences} for outcome in outcomes]
        print(json.dumps({"schema": 1, "tests": told}))
    else:
        print("\n".join(line for outcome in outcomes for line in lines(outcome, by_moments)) or NO_TESTS)
    failed = any(outcome.differences for outcome in outcomes)
    raise typer.Exit(int(ExitCode.FAILED if failed else ExitCode.PASSED))


def played(file: str, watch: WatchRequest | None = None) -> tuple[list[CaseOutcome], bool]:
    """Run a file's alarm tests; return their outcomes, and whether they check single moments, as promtool's do.

    Rules that can never fire with the canaries of ``watch`` are refused.
    """
    path = Path(source.STANDARD_INPUT if file == "-" else file)
    text, name = source.read_text(path), source.name_of(path)
    if promtool_file.is_promtools(text, name):
        if watch is not None:
            raise InputError("--watch, --interval and --window need a rules file, not a test file of promtool")
        return promtool_rules.tried(*promtool_file.parse(text, name), Path(file).parent), True
    rules, document = parse(text, name, os.environ)
    if watch is not None:
        refuse_never_firing(LocatedRules(rules, document), watch)
    if not rules.tests and (watch is None or not rules.rules):
        hint = "'blackstart schema rules --example' prints some; --watch FILE finds rules that can never fire."
        raise InputError(f"{name}: has no tests", hint=hint)
    outcomes = tried(rules, document)
    for text in caveats(LocatedRules(rules, document), watch):
        print(text, file=sys.stderr)
    return outcomes, False


def refuse_never_firing(rules: LocatedRules, watch: WatchRequest) -> None:
    sources = [source.name for source in watch.sources] if watch.watch_file else None
    rules.refuse_never_firing(watch.endpoints, watch.probing.operations, watch.spec, sources)


def caveats(rules: LocatedRules, watch: WatchRequest | None) -> Iterator[str]:
    """Yield warnings about why alarm rules that passed their tests might still not fire."""
    if watch is None:
        try:
            refuse_never_firing(rules, wanted_by(None, (), None, {}))
        except DocumentError as error:  # not refused, because other settings may suit the rule
            yield from (f"warning: with the canaries' default settings: {problem}" for problem in error.problems)
        yield "not checked: whether your canaries send the probes that the rules need; give --watch or --interval"
    if names := rules.file.about_sources:
        yield f"not tested: {listed(names)}, since tests have only the canaries' probes"
    zones = "" if watch and watch.endpoints else "which zones or endpoints exist, and "
    yield f"not checked: {zones}which operations an endpoint lacks or denies"


def lines(outcome: CaseOutcome, by_moments: bool) -> list[str]:
    if not outcome.differences:
        return [f"ok     {outcome.name}: {counted(outcome.windows, 'window')}, {counted(outcome.alarms, 'alarm')}"]
    found = [f"FAILED {outcome.name}"]
    for it in outcome.differences:
        when = "at" if by_moments else f"from window {it.window} on, which ends at"
        found += [
            f"       {it.alarm}: differs {when} {format_duration(it.at_s)}",
            f"         wanted {it.wanted}",
            f"         got    {it.got}",
        ]
    return found


@app.command("export")
def export(
    file: Annotated[
        str | None, typer.Argument(metavar="[FILE]", help="Rules; by default those that canaries have without a file.")
    ] = None,
    window: Annotated[str, typer.Option(help="The canaries' --window.")] = "10s",
    endpoints: Annotated[
        bool, typer.Option("--endpoints", help="Without FILE: name the alarms as canaries of --endpoint do.")
    ] = False,
    tests: Annotated[
        str | None,
        typer.Option(metavar="RULES", help="Print the tests of FILE for promtool instead; RULES is the exported file."),
    ] = None,
    dashboard: Annotated[
        bool, typer.Option("--dashboard", help="Print a dashboard for Grafana instead; it fits all rules.")
    ] = False,
) -> None:
    """Print alarm rules as equivalent Prometheus rules over the output of 'blackstart canaries --metrics'."""
    if dashboard:
        if file is not None or tests is not None:
            raise InputError("--dashboard fits all rules: leave out the others")
        print(json.dumps(for_grafana(), indent=2))
        return
    spec = checked({"window": window, "interval": "100ms"})  # whatever their interval is
    rules, document = (None, None) if file is None else load(file)
    if rules is None or not rules.about_canaries:
        rules = built_in(spec.threshold, "endpoint" if endpoints else ZONE)
    if tests is None:
        made = exported(rules, spec.window, document)
        origin = ExportedRules(window_s=spec.window, rules=rules.about_canaries)
        print_yaml(made.groups, [*made.differs, origin.remark()])
    elif not rules.tests:
        raise InputError("there are no tests to print", hint="'blackstart schema rules --example' has some.")
    else:
        try:
            print_yaml(promtool_tests(rules, tests), ())
        except ValueError as error:
            raise InputError(str(error)) from error


def print_yaml(value: Mapping[str, Any], remarks: Iterable[str]) -> None:
    """Print a file for Prometheus, with ``remarks`` as comments."""
    for remark in remarks:
        print(f"# {remark}")
    print(yaml.safe_dump(value, sort_keys=False, allow_unicode=True, width=120), end="")
