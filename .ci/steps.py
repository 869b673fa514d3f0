"""The steps of CI."""

from __future__ import annotations

from enum import Enum, auto
from typing import NamedTuple

from uses import AUDITS, BENCHMARKS, DATABASE, EXPLORER, ISOLATION, LIVE_PAGE, PODS, SEARCH, SWEEP, TARGET_FILES, Part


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
    """They judge slowness, which a busy host would excuse, or need the whole machine."""


PHASES = ([Lane.SET_UP], [Lane.FIRST], [Lane.CLUSTERS, Lane.PROJECTS, Lane.BACKGROUND], [Lane.ALONE])
"""The lanes of a phase run side by side."""


class Step(NamedTuple):
    name: str
    minutes: float
    """The expected time on two cores, beside the other lanes. In the background: if nothing else ran."""
    command: str
    parts: tuple[Part, ...] | None = None
    """The parts of the product that it uses besides the common ones (see uses.py); by default it uses every file."""
    always: bool = False
    """Every landing runs it, even if it is not due."""


PYTHON = ".venv/bin/python"
PYTEST = ".venv/bin/pytest -q --durations=10"
PLAYBOOKS = "tests/e2e/test_playbooks.py"
RELEASES = "tests/e2e/test_releases.py"
ON_KUBERNETES = "tests/kubernetes/test_database.py"

OUR_DB = (DATABASE,)
EXPLORING = (DATABASE, EXPLORER, SEARCH)
COMPOSE = (AUDITS, SEARCH, TARGET_FILES)
"""The tests on users' Compose projects have an installation from which the database has been taken away."""
PRODUCT = (*EXPLORING, *COMPOSE, ISOLATION, LIVE_PAGE, PODS, SWEEP)


def slow(arguments: str, markers: str = "slow") -> str:
    return f"{PYTEST} -m '{markers} and not repeat' {arguments}"


STEPS = {
    Lane.SET_UP: [
        Step("servers", 0.5, ".ci/servers.sh", always=True),
        Step("environment", 3, "make system system-test venv", always=True),
        Step("doctor", 0.1, ".venv/bin/blackstart doctor", always=True),
    ],
    Lane.FIRST: [
        Step("lint", 1, "make lint", always=True),
        Step("test", 10, "make test", always=True),
    ],
    Lane.CLUSTERS: [
        Step("installed", 9, slow("tests/e2e/test_installed.py"), (*EXPLORING, SWEEP, TARGET_FILES), always=True),
        Step("playbooks-docker", 10, slow(f"{PLAYBOOKS} -k docker"), OUR_DB),
        Step("playbooks-local", 12, slow(f"{PLAYBOOKS} -k local"), OUR_DB),
        Step("game-days", 8, slow("tests/e2e/test_game_days.py tests/e2e/test_suite.py"), OUR_DB),
        Step("engines", 5, slow("tests/e2e/engines"), OUR_DB),
        Step("contract", 2, f"{PYTHON} tests/scripts/contract.py", OUR_DB),
        Step("clients", 4, f"{PYTHON} tests/scripts/clients.py", OUR_DB),
        Step("integration", 14, slow("-n 2 --dist loadfile tests/integration"), (DATABASE, TARGET_FILES)),
        Step("playbooks-embedded", 9, slow(f"-n 2 {PLAYBOOKS} -k embedded"), OUR_DB),
    ],
    Lane.PROJECTS: [
        Step("smoke", 5, slow("-n 3 tests/e2e/smoke"), COMPOSE, always=True),
        Step(
            "kubernetes", 24, slow(f"tests/kubernetes --ignore={ON_KUBERNETES}"), (DATABASE, *COMPOSE, PODS, LIVE_PAGE)
        ),
        Step("systems", 17, slow("-n 3 --dist loadfile tests/e2e/systems"), (*COMPOSE, ISOLATION, LIVE_PAGE)),
        Step("audit", 24, slow("-n 3 tests/e2e/audit", "slow and not alone"), COMPOSE),
        Step("journeys", 11, slow("-n 2 tests/e2e/journeys"), COMPOSE),
        Step("alerts", 5, slow("-n 3 tests/e2e/alerts"), COMPOSE),
        Step("search", 6, slow("-n 3 tests/e2e/search"), COMPOSE),
        Step(
            "slow-units",
            7,
            slow("-n 2 --dist loadfile tests/unit tests/browser", "slow and not deterministic"),
            (*PRODUCT, BENCHMARKS),
        ),
        Step("guides", 3, slow("-n 2 tests/e2e/test_guides.py"), PRODUCT),
        Step("lowest-versions", 1, "tests/scripts/lowest.sh", OUR_DB),
    ],
    Lane.BACKGROUND: [
        Step("seeds", 3, ".venv/bin/blackstart explore --seeds 100", EXPLORING, always=True),
        Step("simulations", 12, slow("-n 2 tests/sim"), (*EXPLORING, LIVE_PAGE, BENCHMARKS)),
        Step("playbooks-simulated", 5, slow(f"-n 2 {PLAYBOOKS} -k simulated"), OUR_DB),
        Step("models", 6, slow("-n 2 tests/core tests/unit", "slow and deterministic"), (*PRODUCT, BENCHMARKS)),
        Step("platforms", 2, "tests/scripts/platforms.sh", PRODUCT),
        Step("newest-python", 2, f"{PYTHON} tests/scripts/newest.py", EXPLORING),
    ],
    Lane.ALONE: [
        Step("audit-shop", 25, slow("-n 2 tests/e2e/audit", "alone"), COMPOSE),
        Step("drills", 3, slow("-n 2 tests/e2e/drills"), (DATABASE, *COMPOSE, LIVE_PAGE)),
        # They allow no failed request, and on a busy host a read that runs into its router's deadline is one.
        Step("releases", 21, slow(RELEASES), OUR_DB),
        Step("kubernetes-database", 12, slow(ON_KUBERNETES), (DATABASE, PODS, TARGET_FILES)),
    ],
}
