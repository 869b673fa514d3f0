"""``blackstart isolation``: tests which anomalies a SQL database shows at each of its isolation levels."""

from __future__ import annotations

import json
import secrets
import signal
from typing import Annotated, Any

import typer

from blackstart._shared.command_line.options import AsJson
from blackstart._shared.command_line.terminal import at_terminal
from blackstart._shared.phrases import listed
from blackstart.errors import ExitCode, InputError
from blackstart.history import Model
from chaos.commands.check import show_finding
from loadgen.isolation.database import database_at
from loadgen.isolation.predicates import Script, run_scripts
from loadgen.isolation.rounds import Transaction, run_rounds, scratch_table
from loadgen.workloads.list_append import ListAppend
from reports.judges.checkers.workloads.strength import strongest
from reports.judges.checkers.workloads.transactional import MODELS
from reports.judges.checkers.workloads.verdict import judge
from reports.judges.histories.calls import Recording
from reports.rundir import Finding

app = typer.Typer(add_completion=False)

ANOMALIES = (
    "G0",
    "G1a",
    "G1b",
    "G1c",
    "internal",
    "lost-update",
    "G-single",
    "G-nonadjacent",
    "G2-item",
    "OTV",
    "PMP",
    "G2",
)
CAVEAT = "An anomaly that was not seen may still be possible: a test can refute a model, but never prove it."


@app.command()
def isolation(
    url: Annotated[str, typer.Argument(help="postgresql://USER@HOST:PORT/DATABASE, or the same with mysql://.")],
    yes: Annotated[bool, typer.Option("--yes", help="Create the test's table without asking.")] = False,
    as_json: AsJson = False,
) -> None:
    """Show the anomalies of each isolation level of PostgreSQL, MySQL or MariaDB, as SQL.

    Uses a table of its own, and drops it. Give a password in PGPASSWORD or MYSQL_PWD: other users of this machine can
    see a URL.
    """
    database, table = database_at(url), f"blackstart_{secrets.token_hex(4)}"
    name = database.describe()
    typer.echo(f"This creates, writes to and drops the table {table} in {name}.", err=True)
    if not (yes or (at_terminal() and typer.confirm("Go on?", err=True))):
        raise InputError(
            "nothing was written", hint=None if at_terminal() else "Use --yes to agree without being asked."
        )
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the table is dropped then, too
    reports = []
    with scratch_table(database, table):
        for level in database.dialect.levels:
            scripted = list(run_scripts(database, table, level))
            reports.append(_examine(level, run_rounds(database, table, level), scripted))
            if not as_json:
                _show(reports[-1])
    print(json.dumps({"schema": 1, "database": name, "levels": reports, "note": CAVEAT}) if as_json else f"\n{CAVEAT}")
    if not all(report["committed"] for report in reports):
        raise typer.Exit(ExitCode.INCONCLUSIVE)


def _examine(level: str, transactions: list[Transaction], scripted: list[tuple[Script, list[str]]]) -> dict[str, Any]:
    calls = [call for call, _ in transactions]
    statements = {call.index: statements for call, statements in transactions}
    seen: dict[str, Finding] = {}

    def holds(name: str) -> bool:
        result = judge(Recording(calls, timed=True), ListAppend, Model(name))
        for finding in result.findings:
            sql = sorted(each for operation in finding["operations"] for each in statements[operation["index"]])
            seen.setdefault(finding["anomaly"], {**finding, "sql": [f"/* {it.transaction} */ {it.text}" for it in sql]})
        return result.result == "ok" and all(MODELS[name].level < script.refutes for script, _ in scripted)

    not_refuted = strongest(MODELS, holds)
    for script, lines in scripted:
        example = {"what": script.what, "explanation": [], "cycle": [], "operations": [], "sql": lines}
        seen.setdefault(script.anomaly, {"anomaly": script.anomaly, "count": 0, **example})["count"] += 1
    return {
        "level": level,
        "transactions": len(calls),
        "committed": sum(call.outcome == "ok" for call in calls),
        "not_refuted": not_refuted,
        "anomalies": list(seen.values()),
        "not_seen": [anomaly for anomaly in ANOMALIES if anomaly not in seen],
    }


def _show(report: dict[str, Any]) -> None:
    print(f"\n{report['level'].upper()}: {report['committed']:,} of {report['transactions']:,} transactions committed")
    print(f"  Seen: {listed([finding['anomaly'] for finding in report['anomalies']]) or 'no anomaly'}")
    print(f"  Not seen: {listed(report['not_seen']) or 'none'}")
    print(f"  Strongest models not refuted: {listed(report['not_refuted']) or 'none'}")
    for finding in report["anomalies"]:
        show_finding(finding, finding["sql"])
