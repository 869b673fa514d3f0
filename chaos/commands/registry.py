"""Maps each ``blackstart`` command's name to its module and its summary in ``--help``.

Listing the commands imports none, because some of what they need is slow to import.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from typing import NamedTuple

from blackstart._shared.by_name import ByName
from blackstart.plugins import shipped

YOUR_SYSTEM = "Finding weaknesses in your system"
GAME_DAYS = "Game days"
MONITORING = "Canaries, alarms and dashboards"
APPLICATIONS = "Applications on DynamoDB"
DATABASE = "Blackstart's database"
SECTIONS = (GAME_DAYS, MONITORING, YOUR_SYSTEM, APPLICATIONS, DATABASE)


class Command(NamedTuple):
    """A command's section and summary in ``--help``, and the module with its Typer application.

    An application with one command is that command (``blackstart doctor``); several are subcommands.
    """

    section: str
    module: str
    help: str
    attribute: str = "app"
    shortcut: str = ""
    """A function, as ``module:name``, that runs simple command lines without typer. It takes the arguments, and returns
    the exit code, or None to leave them to the application."""


BUILT_IN = {
    "audit": Command(
        YOUR_SYSTEM, "chaos.commands.compose.audit", "Find what breaks in a private copy of a Compose project."
    ),
    "explore": Command(YOUR_SYSTEM, "chaos.commands.explore", "Search for the smallest playbook that breaks a system."),
    "init": Command(YOUR_SYSTEM, "chaos.commands.compose.init", "Write target files and playbooks for your system."),
    "journey": Command(
        YOUR_SYSTEM, "chaos.commands.journey", "Make or try a journey, which finds an application's lost writes."
    ),
    "schema": Command(
        YOUR_SYSTEM, "chaos.commands.schema", "Print the format of target files, playbooks and other files."
    ),
    "fault": Command(YOUR_SYSTEM, "chaos.commands.fault", "List, inject and revert faults without a playbook."),
    "check": Command(YOUR_SYSTEM, "chaos.commands.check", "Check a recorded history against a consistency model."),
    "isolation": Command(
        YOUR_SYSTEM, "chaos.commands.isolation", "Show the anomalies of a SQL database's isolation levels."
    ),
    "experiment": Command(YOUR_SYSTEM, "chaos.commands.operating.experiment", "Run a Chaos Toolkit experiment."),
    "convert": Command(YOUR_SYSTEM, "chaos.kubernetes.convert", "Convert Chaos Mesh manifests to playbooks."),
    "run": Command(GAME_DAYS, "chaos.commands.run", "Run a game day from a playbook and write its report."),
    "plan": Command(GAME_DAYS, "chaos.commands.plan", "Show what a playbook would do, without running it."),
    "suite": Command(GAME_DAYS, "chaos.commands.operating.suite", "Run several playbooks, once or on a schedule."),
    "pause": Command(GAME_DAYS, "chaos.commands.operating.pause", "Pause a running game day before its next action."),
    "resume": Command(GAME_DAYS, "chaos.commands.operating.pause", "Resume a paused game day.", attribute="resume_app"),
    "note": Command(GAME_DAYS, "chaos.commands.drills.note", "Add a note or a mark to the timeline of a drill."),
    "stop": Command(GAME_DAYS, "chaos.commands.stop", "Revert all your active faults and block new ones."),
    "report": Command(GAME_DAYS, "chaos.commands.report", "Render the report of a stored run again."),
    "recheck": Command(
        GAME_DAYS, "chaos.commands.report", "Run the checkers on a stored run again.", attribute="recheck_app"
    ),
    "compare": Command(GAME_DAYS, "chaos.commands.compare", "Show regressions between two runs."),
    "trend": Command(GAME_DAYS, "chaos.commands.trend", "Chart a playbook's recovery and availability across runs."),
    "doctor": Command(GAME_DAYS, "chaos.commands.doctor", "Check what works on this machine and what is missing."),
    "canaries": Command(
        MONITORING, "chaos.commands.watching.canaries", "Watch URLs, applications and data stores, and raise alarms."
    ),
    "alarms": Command(MONITORING, "chaos.commands.watching.alarms", "Test alarm rules, or export them to Prometheus."),
    "dashboard": Command(
        MONITORING, "chaos.commands.watching.dashboard", "Serve a live dashboard of a run or canaries."
    ),
}


@cache
def commands() -> Mapping[str, Command]:
    """The built-in commands and those of the entry point group ``blackstart.commands``, in the order of ``--help``."""
    tables: ByName[Mapping[str, Command]] = ByName(shipped("command"))
    found: dict[str, Command] = {}
    for table in tables.values():
        found.update(table)
    found.update(BUILT_IN)
    return dict(sorted(found.items(), key=lambda item: SECTIONS.index(item[1].section)))
