"""``blackstart explore`` on the database: thousands of simulated game days, each from one seed."""

from __future__ import annotations

import json
import secrets
import shlex
import sys
import time
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import msgspec
from rich.console import Console
from rich.markup import escape
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeRemainingColumn
from rich.table import Table

from blackstart._shared.command_line.terminal import console, results
from blackstart._shared.phrases import counted
from blackstart._shared.processors import usable_cores
from blackstart.claims import Stop
from blackstart.errors import InputError
from chaos.commands.deployer import Exploration
from chaos.commands.progress import redraws, working
from chaos.commands.show import show_result
from chaos.engine.records import commit
from chaos.search.result import Coverage as Covered
from chaos.search.result import Result, Violation
from cluster.commands.plants import for_exploring
from cluster.explore import workers
from cluster.explore.coverage import Coverage
from cluster.explore.features import FEATURES
from cluster.explore.language.file import from_yaml, to_yaml
from cluster.explore.picture import draw
from cluster.explore.plain_words import in_plain_words
from cluster.explore.plants import planted, scenario_of
from cluster.explore.play import ScenarioOutcome, play
from cluster.explore.recorded import play_recorded, with_options
from cluster.explore.scenario import LEADER, Action, Scenario, extra_faults
from cluster.explore.shrink import shrink as reduce
from cluster.explore.survey import SEEDS as ENOUGH
from cluster.explore.survey import survey

SHOWN_MAX = 12
SEEDS = 300
FRESH_STARTS = range(10**9, 10**12, 10**6)
"""A soak starts at a random one of these, so that two soaks hardly ever share a seed."""
SUMMED_UP: dict[str, Any] = {"seen": {}, "drawn": {}, "played": {}, "calls": None, "covered": Covered()}
"""The fields of an outcome that are not kept for every run."""
PROBED_RUNS_MIN = 1000
"""A shorter soak is not expected to reach every probe."""


class Search(NamedTuple):
    """What to explore. Failing mutants are saved in ``out``."""

    seeds: range
    plant: str | None
    wanted: list[str]
    mutants: int
    out: Path


def explore(options: Exploration) -> int:
    """Carry out the command, and return its exit code."""
    seeds, start, mutants, soak, plant, wanted, plants, shrink, replay, out, jobs, keep_going, as_json = options
    if shrink is not None and replay is not None:
        raise InputError("--shrink and --replay exclude each other", hint="--replay plays what --shrink saved.")
    if unknown := [name for name in wanted if name not in (*FEATURES, *extra_faults())]:
        hint = f"Features: {', '.join(FEATURES)}. Faults: {', '.join(extra_faults())}."
        hint += " Variants with a colon, and operations, are drawn by the seed or written in a scenario."
        raise InputError(f"there is no feature '{unknown[0]}'", hint=hint)
    if plant is not None:
        for_exploring(plant)  # a misspelt name is reported now, not by every worker
    if plants:
        return _survey(seeds, jobs, as_json=as_json)
    if shrink is not None:
        return _shrink(*_to_shrink(shrink, plant, wanted), out, as_json=as_json)
    if replay is not None:
        return _replay(_read(replay, plant, wanted), as_json=as_json)
    if start is None:
        start = secrets.choice(FRESH_STARTS) if soak else 0
    if mutants is None:
        mutants = workers.MUTANTS if soak else 0
    search = Search(range(start, start + (seeds or SEEDS)), plant, wanted, mutants, out)
    return _swarm(search, jobs or usable_cores(), keep_going=keep_going or soak, soak=soak, as_json=as_json)


def _swarm(search: Search, jobs: int, *, keep_going: bool, soak: bool, as_json: bool) -> int:
    (seeds, plant, wanted, mutants, _), people = search, console()
    processes = f"{jobs} processes" if jobs > 1 else "1 process"
    people.print(f"seeds {seeds.start} to {seeds.stop - 1}, commit {commit() or 'unknown'}, {processes}"
                 + (f", seeded bug {plant}" if plant else "") + (f", with {', '.join(wanted)}" if wanted else ""),
                 highlight=False)  # fmt: skip
    coverage, result, outcomes, began = Coverage(), Result(), [], time.monotonic()
    stop = None
    failures: list[dict[str, Any]] = []
    played = workers.explore(seeds, plant, jobs, lambda: bool(failures) and not keep_going, wanted, mutants)
    with _progress(people, len(seeds) * (1 + mutants)) as advance:
        try:
            for outcome in played:
                outcomes.append(msgspec.structs.replace(outcome, **SUMMED_UP))
                result.coverage.add(outcome.covered)
                coverage.add(outcome.seen, outcome.calls)
                if outcome.finding is None:  # a finding ends the schedule
                    coverage.drawn.update(outcome.drawn)
                    coverage.played.update(outcome.played)
                if outcome.finding is not None:
                    failures.append(_report_failure(outcome, search, people))
                advance(outcome, len(failures))
        except KeyboardInterrupt:
            stop = Stop("interrupted", "a person stopped it")
    result.seconds = time.monotonic() - began
    summary = _summary(search, outcomes, failures, coverage, result.seconds)
    _conclude(result, summary["failures"], stop)
    summary["result"] = msgspec.to_builtins(result)
    show_result(result.verdict, list(result.lines()), results(beside_json=as_json), wraps=False)
    _say_summary(summary, coverage, results(beside_json=as_json))
    if as_json:
        print(json.dumps(summary))
    if plant is not None:
        people.print(f"the seeded bug was {'found' if failures else 'not found: try more --seeds'}")
        return 0 if failures else 1
    unreached = coverage.never()["probes"] if soak and len(outcomes) >= PROBED_RUNS_MIN else []
    if unreached:
        people.print(f"[bold red]no run reached the probes {', '.join(unreached)}[/bold red]: extend the generator")
    return 1 if failures or unreached else (0 if summary["played"] == len(seeds) else 3)


def _conclude(result: Result, failures: list[dict[str, Any]], stop: Stop | None) -> None:
    if failures:
        prop, seed = failures[0]["prop"], failures[0]["seed"]
        result.violation = Violation(kind=prop, seed=seed, why=f"{prop} was broken")
    result.conclude((), stop)


def _survey(seeds: int | None, jobs: int, *, as_json: bool) -> int:
    """Search for each seeded bug, printing rows on stdout as they come."""
    found = []
    out = sys.stdout  # saved first, because the status line redirects it
    with working("exploring with seeded bugs"):
        for one in survey(seeds or ENOUGH, jobs or usable_cores()):
            found.append(one)
            if not as_json:
                print(one.row(), file=out, flush=True)
    if as_json:
        rows = [{"plant": one.plant.name, "seed": one.seed, "property": one.prop} for one in found]
        print(json.dumps({"schema": 1, "plants": rows}))
    return 0 if all(one.seed is not None for one in found) else 1


@contextmanager
def _progress(people: Console, total: int) -> Iterator[Callable[[ScenarioOutcome, int], None]]:
    """Report progress per seed: a bar on a terminal, otherwise plain lines."""
    played, virtual_s = 0, 0.0

    def told(outcome: ScenarioOutcome, failed: int) -> str:
        nonlocal played, virtual_s
        played, virtual_s = played + 1, virtual_s + outcome.virtual_s
        return f"{virtual_s:,.0f} virtual seconds" + (f", [red]{failed} failed[/red]" if failed else "")

    if not redraws(people):
        with working("exploring") as line:
            yield lambda outcome, failed: line.update(f"exploring {played + 1}/{total}: {told(outcome, failed)}")
        return
    columns = (TextColumn("exploring"), BarColumn(), MofNCompleteColumn(), TimeRemainingColumn(),
               TextColumn("{task.fields[what]}"))  # fmt: skip
    with Progress(*columns, console=people, transient=True) as bar:
        task = bar.add_task("seeds", total=total, what="")
        yield lambda outcome, failed: bar.update(task, advance=1, what=told(outcome, failed))


def _options(plant: str | None, wanted: list[str]) -> str:
    """The command-line options needed to reproduce a seed."""
    return (f" --plant {plant}" if plant else "") + "".join(f" --with {name}" for name in wanted)


def _report_failure(outcome: ScenarioOutcome, search: Search, people: Console) -> dict[str, Any]:
    """Print a failure with the commands that repeat and reduce it; return its entry for the summary."""
    finding, seed, options = outcome.finding, outcome.seed, _options(search.plant, search.wanted)
    assert finding is not None
    name, again, smaller = f"seed {seed}", f"--start {seed} --seeds 1 --jobs 1{options}", f"--shrink {seed}{options}"
    if outcome.mutant is not None:
        text = to_yaml(outcome.mutant)
        path = search.out / f"mutant-{seed}-{zlib.crc32(text.encode()):08x}.yaml"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        quoted = shlex.quote(str(path))
        name, again, smaller = f"a mutant of seed {seed}", f"--replay {quoted}", f"--shrink {quoted}"
    people.print(f"[bold red]{name}[/bold red] broke [bold]{finding.prop}[/bold] at {finding.at_s:.3f} s",
                 highlight=False)  # fmt: skip
    replay = f"blackstart explore {again}"
    for line in (
        in_plain_words(finding.prop),
        finding.text,
        f"again:  {replay}",
        f"reduce: blackstart explore {smaller}",
    ):
        people.print(f"  {line}", markup=False, highlight=False, soft_wrap=True)
    return {"seed": seed, **msgspec.to_builtins(finding), "replay": replay, "mutant": outcome.mutant is not None}


def _summary(
    search: Search, outcomes: list[ScenarioOutcome], failures: list[dict[str, Any]], coverage: Coverage, wall: float
) -> dict[str, Any]:
    seeds, plant, wanted, _, _ = search
    played = sum(outcome.mutant is None for outcome in outcomes)
    cpu = sum(outcome.cpu_s for outcome in outcomes)
    virtual = sum(outcome.virtual_s for outcome in outcomes)
    return {
        "schema": 1, "start": seeds.start, "seeds": len(seeds), "played": played, "plant": plant,
        "mutants": len(outcomes) - played,
        "with": wanted, "commit": commit(), "seconds": round(wall, 2), "cpu_s": round(cpu, 2),
        "virtual_s": round(virtual, 1),
        "seeds_per_minute": round(60 * played / wall, 1) if wall else None,
        "virtual_s_per_cpu_s": round(virtual / cpu, 1) if cpu else None,
        "operations": sum(outcome.operations for outcome in outcomes),
        "acknowledged_writes": sum(outcome.acknowledged for outcome in outcomes),
        "fingerprint": f"{sum(outcome.fingerprint for outcome in outcomes) % 2**32:08x}",  # they come in any order
        "failures": sorted(failures, key=lambda failure: failure["seed"]),
        "coverage": coverage.to_json(),
    }  # fmt: skip


def _say_summary(summary: dict[str, Any], coverage: Coverage, people: Console) -> None:
    style = "bold green" if bool(summary["failures"]) == (summary["plant"] is not None) else "bold red"
    played = counted(summary["played"], "seed") + (f" and {summary['mutants']} mutants" if summary["mutants"] else "")
    people.print(
        f"[{style}]{played}, {len(summary['failures'])} failed[/{style}]: {summary['virtual_s']:,.0f} "
        f"virtual seconds, {summary['operations']:,} operations, {summary['seeds_per_minute']} seeds a minute, "
        f"{summary['virtual_s_per_cpu_s']} virtual seconds per CPU second; fingerprint {summary['fingerprint']}",
        highlight=False,
    )  # fmt: skip
    for failure in summary["failures"]:
        name = "a mutant of seed" if failure["mutant"] else "seed"
        people.print(
            f"{name} {failure['seed']} broke {failure['prop']}: {in_plain_words(failure['prop'])}", soft_wrap=True
        )
    if coverage.drawn:
        people.print(_played_by_kind(coverage), highlight=False)
    table = Table(box=None, padding=(0, 2, 0, 0))
    for title in ("met", "", "never met"):
        table.add_column(title, overflow="fold", max_width=80)
    never = coverage.never()
    for section, counts in sorted(coverage.seen.items()):
        met = ", ".join(f"{name} {count:,}" for name, count in counts.most_common(SHOWN_MAX))
        more = len(counts) - SHOWN_MAX
        if section == "faults":
            met, more = "see above", 0
        table.add_row(
            section, met + (f" and {more} more" if more > 0 else ""), ", ".join(never.get(section, [])) or "-"
        )
    functions = summary["coverage"]["functions"]
    if functions is not None:
        missing = never["functions"]
        shown = ", ".join(missing[:SHOWN_MAX]) + (f" and {len(missing) - SHOWN_MAX} more: --json lists them"
                                                  if len(missing) > SHOWN_MAX else "")  # fmt: skip
        table.add_row("functions", f"{functions['entered']} of {functions['known']}", shown)
    people.print(table)
    for failure in summary["failures"][:SHOWN_MAX]:  # the table has pushed them off the screen
        people.print(f"{failure['prop']}: {failure['replay']}", markup=False, highlight=False, soft_wrap=True)


def _actions_played(played: Mapping[str, int], drawn: Mapping[str, int]) -> str:
    return f"played {sum(played.values()):,} of {counted(sum(drawn.values()), 'action')}"


def _played_by_kind(coverage: Coverage) -> str:
    """The shares of played actions. Kinds that always played are only counted."""
    shares, played, drawn = coverage.shares_played(), coverage.played, coverage.drawn
    of_all = shares.pop("all")
    kinds = [
        f"{kind} {100 * share:.0f} % ({played[kind]:,} of {drawn[kind]:,})"
        for kind, share in shares.items()
        if played[kind] < drawn[kind]
    ]
    if always := len(drawn) - len(kinds):
        kinds.append(f"{counted(always, 'kind')} 100 %")
    return f"{_actions_played(played, drawn)} in the safety phases ({100 * of_all:.0f} %): {', '.join(kinds)}"


def _read(path: Path, plant: str | None, wanted: list[str]) -> Scenario:
    if wanted:
        raise InputError("--with cannot change a saved scenario", hint="Leave it out, or edit the file.")
    try:
        return with_options(from_yaml(path.read_text(errors="replace"), str(path)), None, plant)
    except OSError as error:
        hint = f"To play a seed again: --start {path} --seeds 1" if str(path).isdecimal() else None
        raise InputError(f"cannot read {path}: {error.strerror}", hint=hint) from error


def _replay(scenario: Scenario, *, as_json: bool) -> int:
    outcome = play(scenario, planted(scenario.plant) if scenario.plant else None)
    _say_outcome(outcome, results(beside_json=as_json))
    if as_json:
        print(msgspec.json.encode(outcome).decode())
    return 1 if outcome.finding is not None else 3 if outcome.missed_probe else 0


def _say_outcome(outcome: ScenarioOutcome, people: Console) -> None:
    if outcome.finding is None:
        played = _actions_played(outcome.played, outcome.drawn)
        people.print(f"[bold green]nothing found[/bold green] in {outcome.virtual_s:.1f} virtual seconds; {played}")
        for number in outcome.without_probe:
            people.print(f"  action {number} was played although its probe had not come in time")
        for line in outcome.unplayed:
            people.print(f"  {line}", markup=False, soft_wrap=True)
    else:
        finding = outcome.finding
        people.print(f"[bold red]{finding.prop}[/bold red] at {finding.at_s:.3f} s: {escape(finding.text)}",
                     highlight=False, soft_wrap=True)  # fmt: skip
        people.print(in_plain_words(finding.prop), soft_wrap=True)


def _to_shrink(given: str, plant: str | None, wanted: list[str]) -> tuple[Scenario, str]:
    """The scenario of a seed or a file, and the name for its reduced form."""
    if given.isdecimal():
        return scenario_of(int(given), plant, wanted), f"seed-{int(given)}" + (f"-{plant}" if plant else "")
    return _read(Path(given), plant, wanted), f"{Path(given).stem}-reduced"


def _in_words(action: Action) -> str:
    words = action.kind
    if action.targets:
        words += " of a leader" if action.targets == [LEADER] else f" of {', '.join(action.targets)}"
    if action.for_:
        words += f" for {action.for_:g} s"
    if action.when is not None:
        words += f" at hit {action.when.hit} of the probe {action.when.probe}"
    return words


def _shrink(failing: Scenario, name: str, out: Path, *, as_json: bool) -> int:
    seed, plant = failing.seed, failing.plant
    module = planted(plant) if plant is not None else None
    with working("shrinking") as status:

        def told(text: str) -> None:
            status.update(f"shrinking: {text}")

        found = reduce(failing, module, told)
    if found is None:
        raise InputError(f"seed {seed} does not fail", hint="Give a seed that explore reported, with its --plant.")
    scenario, finding = found.scenario, found.finding
    out.mkdir(parents=True, exist_ok=True)
    playbook, picture = out / f"{name}.yaml", out / f"{name}.svg"
    replay = f"blackstart explore --replay {shlex.quote(str(playbook))}"
    head = f"{finding.prop}: {finding.text}\nReplay: {replay}"
    if playbook.exists() and playbook.read_text(errors="replace") != to_yaml(scenario, head):
        console().print(f"the earlier file is now {playbook.replace(f'{playbook}.bak')}", markup=False, soft_wrap=True)
    playbook.write_text(to_yaml(scenario, head))
    picture.write_text(draw(scenario, module))
    run, verdict = play_recorded(scenario, module, name, out)
    lines = [
        f"{finding.prop} at {finding.at_s:.3f} s: {finding.text}",
        in_plain_words(finding.prop),
        f"shrunk from {found.before} to {counted(len(scenario.method), 'fault')}:",
        *(f"  {_in_words(action)}" for action in scenario.method),
        f"the verdict of its game day: {verdict.verdict}",
        f"play it again: blackstart run {shlex.quote(str(playbook))}",
        f"report: {run.report}",
        f"picture: {picture}",
    ]
    show_result("failed", lines, results(beside_json=as_json), wraps=False)
    if as_json:
        body = {
            "schema": 1, "seed": seed, "plant": plant, "finding": msgspec.to_builtins(finding), "tries": found.tries,
            "actions": len(scenario.method), "playbook": str(playbook), "picture": str(picture),
            "report": str(run.report),
        }  # fmt: skip
        print(json.dumps(body))
    return 0
