"""``blackstart run FILE`` for a scenario that ``blackstart explore`` has saved."""

from __future__ import annotations

import json
from pathlib import Path

import msgspec

from blackstart._shared.command_line.terminal import console, results
from blackstart.errors import InputError
from chaos.commands.deployer import Replay
from chaos.commands.following.ending import show_ending
from cluster.commands.plants import for_exploring
from cluster.explore.language.file import to_yaml
from cluster.explore.recorded import play_recorded, with_options
from cluster.explore.scenario import Scenario


def run_scenario(path: Path, scenario: Scenario, options: Replay) -> int:
    """Run a scenario in the simulator; return the exit code."""
    if options.runtime not in (None, "simulated"):
        raise InputError(
            f"{path} is a scenario of blackstart explore, and --runtime {options.runtime} cannot play it",
            hint="Leave --runtime out: its times are too fine for anything but the simulator.",
        )
    scenario = with_options(scenario, options.seed, options.plant)
    if options.dry and options.as_json:
        print(json.dumps(msgspec.to_builtins(scenario), indent=2))
        return 0
    people = results() if options.dry else console()
    people.print(to_yaml(scenario), markup=False, soft_wrap=True)
    if options.dry:
        return 0
    module = for_exploring(scenario.plant) if scenario.plant else None
    run, verdict = play_recorded(scenario, module, path.stem, options.out)
    show_ending(verdict, run, results(beside_json=options.as_json))
    if options.as_json:
        print(run.verdict.read_text().rstrip())
    return int(verdict.exit_code)
