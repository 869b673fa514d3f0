"""The steps of CI."""

from __future__ import annotations

from enum import Enum, auto
from typing import NamedTuple

from uses import AUDITS, BENCHMARKS, DATABASE, EXPLORER, ISOLATION, LIVE_PAGE, PODS, SWEEP, TARGET_FILES, Part


class Lane(Enum):
    """The steps of one lane run one after another."""

    SET_UP = auto()
    """They prepare the machine, so they run every time."""
    FIRST = auto()
    """They need both processors."""
    CLUSTERS = auto()
    """Our database on real nodes. Two clusters at once would make each other's game days invalid."""
    PROJECTS = auto()
    """Users' systems, which mostly wait."""
    BACKGROUND = auto()
    """Deterministic work, at idle priority."""
    ALONE = auto()
    """They judge slowness, which a busy host would excuse."""


PHASES = ([Lane.SET_UP], [Lane.FIRST], [Lane.CLUSTERS, Lane.PROJECTS, Lane.BACKGROUND], [Lane.ALONE])
"""The lanes of a phase run side by side."""


class Step(NamedTuple):
    name: str
    minutes: float
    """The expected time on two cores, beside the other lanes. In the background: if nothing else ran."""
    command: str
    parts: tuple[Part, ...] | None = None
    """The optional parts of the product that it uses. None stands for every file of the repository."""
    always: bool = False
    """Every landing runs it, even if it is not due."""


PYTHON = ".venv/bin/python"
PYTEST = ".venv/bin/pytest -q --durations=10"
PLAYBOOKS = "tests/e2e/test_playbooks.py"
RELEASES = "tests/e2e/test_releases.py"
ON_KUBERNETES = "tests/kubernetes/test_database.py"

OURS = (DATABASE,)
THEIRS = (AUDITS, TARGET_FILES)
"""These tests use an installation from which the database has been taken away."""
PRODUCT = (*OURS, *THEIRS, EXPLORER, ISOLATION, LIVE_PAGE, PODS, SWEEP)


def slow(arguments: str, markers: str = "slow") -> str:
    return f"{PYTEST} -m '{markers} and not repeat' {arguments}"


STEPS = {
    Lane.SET_UP: [
        Step("servers", 1, ".ci/servers.sh", always=True),
        Step("environment", 3, "make system system-test venv", always=True),
        Step("doctor", 0.1, ".venv/bin/blackstart doctor", always=True),
    ],
    Lane.FIRST: [
        Step("lint", 1, "make lint", always=True),
        Step("test", 8, "make test", always=True),
    ],
    Lane.CLUSTERS: [
        Step("installed", 7, slow("tests/e2e/test_installed.py"), (*OURS, EXPLORER, SWEEP, TARGET_FILES), always=True),
        Step("playbooks-docker", 9, slow(f"{PLAYBOOKS} -k docker"), OURS),
        Step("power-cuts", 7, slow(f"{PLAYBOOKS} -k 'local and (power or blackout or fsync)'"), OURS),
        Step("playbooks-local", 12, slow(f"{PLAYBOOKS} -k 'local and not (power or blackout or fsync)'"), OURS),
        Step("releases", 13, slow(RELEASES), OURS),
        Step("game-days", 6, slow("tests/e2e/test_game_days.py tests/e2e/test_suite.py"), OURS),
        Step("engines", 3, slow("tests/e2e/engines"), OURS),
        Step("contract", 2, f"{PYTHON} tests/scripts/contract.py", OURS),
        Step("clients", 2, f"{PYTHON} tests/scripts/clients.py", OURS),
        Step("kubernetes-database", 12, slow(ON_KUBERNETES), (*OURS, PODS, TARGET_FILES)),
    ],
    Lane.PROJECTS: [
        Step("smoke", 4, slow("-n 3 tests/e2e/smoke"), THEIRS, always=True),
        Step("kubernetes", 14, slow(f"tests/kubernetes --ignore={ON_KUBERNETES}"), (*OURS, *THEIRS, PODS, LIVE_PAGE)),
        Step("systems", 8, slow("-n 3 --dist loadfile tests/e2e/systems"), (*THEIRS, ISOLATION)),
        Step("audit", 11, slow("-n 3 tests/e2e/audit", "slow and not alone"), THEIRS),
        Step("journeys", 5, slow("-n 3 tests/e2e/journeys"), THEIRS),
        Step("alerts", 5, slow("-n 3 tests/e2e/alerts"), THEIRS),
        Step("search", 4, slow("-n 3 tests/e2e/search"), THEIRS),
        Step("integration", 6, slow("-n 2 --dist loadfile tests/integration"), (*OURS, TARGET_FILES)),
        Step("playbooks-embedded", 8, slow(f"-n 2 {PLAYBOOKS} -k embedded"), OURS),
        Step(
            "slow-units",
            5,
            slow("-n 2 --dist loadfile tests/unit tests/browser", "slow and not deterministic"),
            (*PRODUCT, BENCHMARKS),
        ),
        Step("lowest-versions", 1, "tests/scripts/lowest.sh", OURS),
    ],
    Lane.BACKGROUND: [
        Step("seeds", 3, ".venv/bin/blackstart explore --seeds 100", (*OURS, EXPLORER), always=True),
        Step("simulations", 7, slow("-n 2 tests/sim"), (*OURS, EXPLORER, LIVE_PAGE, BENCHMARKS)),
        Step("playbooks-simulated", 4, slow(f"-n 2 {PLAYBOOKS} -k simulated"), OURS),
        Step("models", 3, slow("-n 2 tests/core tests/unit", "slow and deterministic"), (*PRODUCT, BENCHMARKS)),
        Step("platforms", 2, "tests/scripts/platforms.sh", PRODUCT),
        Step("newest-python", 3, f"{PYTHON} tests/scripts/newest.py", (*OURS, EXPLORER)),
    ],
    Lane.ALONE: [
        Step("audit-shop", 7, slow("-n 2 tests/e2e/audit", "alone"), THEIRS),
    ],
}
