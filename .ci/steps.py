"""The steps of CI."""

from __future__ import annotations

import shlex
from enum import Enum, auto
from typing import NamedTuple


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
ALWAYS = (Lane.SET_UP, Lane.FIRST)
"""Every landing runs these lanes."""


class Step(NamedTuple):
    name: str
    minutes: float
    """The expected time on two cores, beside the other lanes. In the background: if nothing else ran."""
    command: str
    subject: str = ""
    """The files and folders that it is about, as a shell would write them: ``chaos/{search,cli.py} reports``.

    A file belongs to the steps that name it or, if none does, the nearest folder above it.
    """

    @property
    def paths(self) -> list[str]:
        """Its subject, and the tests that its command names."""
        return [word for word in shlex.split(self.command) if word.startswith("tests/")] + expanded(self.subject)


def expanded(subject: str) -> list[str]:
    paths = []
    for word in subject.split():
        folder, _, names = word.removesuffix("}").rpartition("{")
        paths += [folder + name for name in names.split(",")]
    return paths


MONITOR = "tests/e2e/systems/test_monitor.py"
NOT_MONITOR = " ".join(f"--ignore=tests/unit/{name}" for name in ("alarms", "incidents", "places", "watching"))
PLAYING = """
    {.ci,.gitignore,Makefile,pyproject.toml} tests/{conftest.py,helpers}
    blackstart/{__init__.py,__main__.py,_shared,blocks.py,capabilities.py,change.py,checker.py,claims.py,client.py}
    blackstart/{errors.py,excuses.py,fault.py,faults.py,history.py,machine.py,nodes.py,options.py,plugins.py,py.typed}
    blackstart/{system.py,workload.py}
    canaries/{__init__.py,alarms,checks,commands,history,incidents,model}
    chaos/{__init__.py,actions.py,cli.py,commands,engine,errors.py,exits.py,planning}
    chaos/playbook
    cluster/{__init__.py,topology.py,world.py}
    loadgen/{__init__.py,address.py,arrivals.py,distributions.py,driver.py,encoding.py,fleet.py,loop.py,plugin.py}
    loadgen/{ports.py,profiles.py,recorder.py,share.py,stats.py,transport,urls.py}
"""
JUDGING = """
    reports/{__init__.py,conclude.py,rundir} reports/judges/{__init__.py,alarm_cause.py,canaries.py,checkers,comparing}
    reports/judges/{expectations.py,harm,judge.py,lost_writes.py,metrics.py,pressure.py,refusals.py}
    reports/judges/{review,run_claims.py,stray_outages.py,system_report.py,violations.py,words}
"""
SHARED = PLAYING + JUDGING
"""What most steps go through. It is the subject of the two that play each way in to the product.

Steps that import it rely on it too. One that reaches it only through the engine, and judges what it does, names it.
"""
SHARED_PATHS = frozenset(expanded(SHARED))

PYTHON = ".venv/bin/python"
PYTEST = ".venv/bin/pytest -q --durations=10"
PLAYBOOKS = "tests/e2e/test_playbooks.py"
INSTALLED = "tests/e2e/test_installed.py"
GUIDES = "tests/e2e/test_guides.py"
AUDIT = "tests/e2e/audit"
DRILLS = "tests/e2e/drills"
PODS = "tests/kubernetes"
DESCRIBED_BUGS = "tests/sim/plants/test_described_bugs.py"
POWER_CUTS = "tests/integration/test_served_power_cuts.py"


def slow(arguments: str, markers: str = "slow") -> str:
    return f"{PYTEST} -m '{markers} and not repeat' {arguments}"


# Keep a step below 18 minutes where its tests allow it: then any three fit into one landing.
STEPS = {
    Lane.SET_UP: [
        Step("servers", 0.5, ".ci/servers.sh"),
        Step("environment", 3, "make system system-test venv"),
        Step("doctor", 0.1, ".venv/bin/blackstart doctor"),
    ],
    Lane.FIRST: [
        Step("lint", 1, "make lint"),
        Step("test", 12, "make test"),
    ],
    Lane.CLUSTERS: [
        Step(
            "installed",
            6,
            slow(INSTALLED, "slow and not alone"),
            SHARED + "blackstart/{boto3_session.py,pytest_plugin.py,sweep,testing.py} docs/example-plug-in",
        ),
        Step(
            "playbooks-docker",
            9,
            slow(f"{PLAYBOOKS} -k docker", "slow and not alone"),
            "{.dockerignore,Dockerfile} cluster/runtime/{docker.py,docker_network.py,image.py,recipe}",
        ),
        Step(
            "playbooks-local",
            15,
            slow(f"{PLAYBOOKS} -k local", "slow and not alone"),
            "cluster/{real,runtime/local.py,supervisor} cluster/gameday/{faults,machines}",
        ),
        Step(
            "game-days",
            10,
            slow("tests/e2e/test_game_days.py tests/e2e/test_suite.py"),
            "canaries/dynamodb chaos/commands/operating cluster/{admin,commands,gameday,monitoring} loadgen/dynamodb",
        ),
        Step(
            "locustfiles",
            8,
            slow("tests/e2e/test_locustfiles.py"),
            "blackstart/locust.py chaos/systems/{locust_control.py,locustfile.py} cluster/gameday/locustfile "
            "cluster/runtime/balancer.py loadgen/locustfile playbooks/locustfiles reports/judges/locustfile.py "
            "playbooks/plants/shop-blink.yaml",
        ),
        Step(
            "engines",
            9,
            slow("tests/e2e/engines"),
            "chaos/machines/agent/outpost.py cluster/{gameday/machines/swarm.py,runtime/swarm} "
            "docs/database/engines.md",
        ),
        Step("contract", 2, f"{PYTHON} tests/scripts/contract.py", "cluster/{api,wire}"),
        Step(
            "clients",
            4,
            f"{PYTHON} tests/scripts/clients.py",
            "blackstart/_shared/aws cluster/{api,wire} tests/scripts/real_clients",
        ),
        Step(
            "integration",
            15,
            slow(f"-n 2 --dist loadfile tests/integration --ignore=tests/integration/hosts --ignore={POWER_CUTS}"),
            "chaos/{faults,machines,nemesis} cluster/{commands/cluster,growth.py,runtime,selftest}",
        ),
        Step("hosts", 7, slow("-n 2 tests/integration/hosts"), "chaos/machines/ssh docs/game-days/hosts.md"),
        Step("served-power-cuts", 2, slow(POWER_CUTS), "cluster/{embedded/kept.py,serve/kept.py}"),
        Step("playbooks-embedded", 9, slow(f"-n 2 {PLAYBOOKS} -k embedded", "slow and not alone"), "cluster/embedded"),
    ],
    Lane.PROJECTS: [
        Step("smoke", 5, slow("-n 3 tests/e2e/smoke"), SHARED + "canaries/{monitor,notify,watch}"),
        Step(
            "systems",
            12,
            slow(f"-n 3 --dist loadfile tests/e2e/systems --ignore={MONITOR}"),
            "canaries/checks/{client_store.py,through_client.py} canaries/monitor chaos/{machines/docker,systems} "
            "loadgen/{clients,isolation,workloads} reports/judges/checkers/{isolation,promises,workloads}",
        ),
        Step("monitor", 8, slow(f"-n 2 {MONITOR}"), "canaries/{monitor,notify,places} docs/examples/monitor"),
        Step(
            "audit",
            14,
            slow(f"-n 3 {AUDIT}/test_applications.py {AUDIT}/test_hidden_damage.py"),
            f"chaos/{{audit,commands/compose}} reports/{{judges/audit.py,judges/harm,render/audit}} {AUDIT}",
        ),
        Step(
            "audit-stores",
            8,
            slow(f"-n 3 {AUDIT}/test_stores.py {AUDIT}/test_application_objects.py", "slow and not alone"),
            "chaos/audit/data",
        ),
        Step(
            "audit-copies",
            15,
            slow(
                f"-n 3 {AUDIT}/test_private.py {AUDIT}/test_reboot.py {AUDIT}/test_from_outside.py "
                f"{AUDIT}/test_sandbox.py"
            ),
            f"chaos/audit/{{copy,docker,vm}} {AUDIT}/outsider.sh",
        ),
        Step("controls", 8, slow(f"-n 3 {AUDIT}/test_controls.py"), "chaos/audit/{controls,restarts.py}"),
        Step(
            "rehearsals",
            10,
            slow(f"-n 3 {AUDIT}/test_rehearsals.py", "slow and not alone"),
            f"chaos/audit/{{auditing/rehearsing.py,judging/rehearsals.py,rehearsals}} chaos/playbook/rehearsals.py "
            f"reports/judges/{{harm,words/rehearsals.py}} {AUDIT}/rehearsed",
        ),
        Step(
            "journeys",
            16,
            slow("-n 2 tests/e2e/journeys --ignore tests/e2e/journeys/test_workers.py"),
            "canaries/checks/through_http.py chaos/systems/journeys.py loadgen/journey",
        ),
        Step(
            "workers",
            10,
            slow("-n 2 tests/e2e/journeys/test_workers.py"),
            "loadgen/journey/backlogs.py reports/judges/harm/work.py tests/e2e/journeys/rq",
        ),
        Step(
            "alerts",
            6,
            slow("-n 3 tests/e2e/alerts"),
            "canaries/checks/{journey_fingerprint.py,journey_store.py,list_survey.py,rechecks.py,write_log.py} "
            "chaos/alerts reports/judges/alerts",
        ),
        Step(
            "kinds",
            4,
            slow("-n 3 tests/e2e/kinds"),
            "blackstart/prober.py canaries/checks/{certificates.py,jobs,memory.py} canaries/kinds",
        ),
        Step(
            "customers",
            3,
            slow("-n 2 tests/e2e/customers"),
            "canaries/checks/{repeats.py,stalls.py} canaries/{alarms,sources} reports/judges/customers.py",
        ),
        Step(
            "places",
            3,
            slow(f"-n 2 tests/e2e/places {PODS}/test_chart_values.py"),
            "canaries/places chaos/kubernetes/chart",
        ),
        Step("search", 13, slow("-n 3 tests/e2e/search -k 'not known_weakness'"), "chaos/search reports/judges/harm"),
        Step(
            "search-causes",
            12,
            slow("tests/e2e/search -k known_weakness"),
            "chaos/search/{control.py,inquiry.py,playbook_shrinker.py,reliability.py,trials.py,violations.py}",
        ),
        Step(
            "slow-units",
            7,
            slow("-n 2 --dist loadfile tests/unit tests/browser", "slow and not deterministic"),
            "benchmarks blackstart/{chaostoolkit.py,_shared/emulators.py,_shared/masking,seed_files.py} "
            "cluster/{serve,serving.py} "
            "canaries/checks/{admission.py,owner.py} canaries/{dashboard,metrics,promtool,rules,status} "
            "reports/{judges/histories,render}",
        ),
        Step("guides", 3, slow(f"-n 2 {GUIDES}", "slow and not docker"), "docs/{database,monitoring}"),
        Step(
            "guides-docker",
            17,
            slow(f"-n 3 {GUIDES}", "docker and not alone"),
            "docs/{applications,examples,game-days}",
        ),
        Step("lowest-versions", 1, "tests/scripts/lowest.sh", "pyproject.toml"),
    ],
    Lane.BACKGROUND: [
        Step(
            "seeds",
            3,
            ".venv/bin/blackstart explore --seeds 100",
            "cluster/{core,explore,node,sim,store} tests/plants/explored",
        ),
        Step(
            "simulations",
            12,
            slow(f"-n 2 tests/sim --ignore={DESCRIBED_BUGS}"),
            "cluster/{core,node,sim,store} cluster/gameday/reports",
        ),
        Step("described-bugs", 15, slow(f"-n 2 {DESCRIBED_BUGS}"), "playbooks tests/plants"),
        Step(
            "playbooks-simulated",
            5,
            slow(f"-n 2 {PLAYBOOKS} -k simulated"),
            "cluster/gameday/{actions,checks,planning,playbook,simulated} playbooks tests/plants",
        ),
        Step(
            "models",
            11,
            slow(f"-n 2 tests/core tests/unit {NOT_MONITOR}", "slow and deterministic"),
            "cluster/specs reports/judges/harm",
        ),
        Step(
            "monitor-models",
            8,
            slow("-n 2 tests/unit/places tests/unit/alarms", "slow and deterministic"),
            "canaries/alarms/{endpoints.py,health.py} canaries/places/{backfill.py,journal.py,spool.py}",
        ),
        Step(
            "monitor-weeks",
            17,
            slow("-n 2 tests/unit/watching", "slow and deterministic"),
            "canaries/history/sums.py",
        ),
        Step(
            "on-call",
            3,
            slow("-n 2 tests/unit/incidents", "slow and deterministic"),
            "canaries/incidents canaries/alarms/{endpoints.py,health.py} tests/helpers/on_call",
        ),
        Step("platforms", 2, "tests/scripts/platforms.sh", "pyproject.toml"),
        Step("newest-python", 2, f"{PYTHON} tests/scripts/newest.py", "cluster/sim/loop.py"),
    ],
    Lane.ALONE: [
        Step("audit-shop", 25, slow(f"-n 2 {AUDIT}/test_shop.py"), "chaos/audit/planning/series.py"),
        Step(
            "cpu-weight",
            2,
            slow(f"{AUDIT}/test_cpu_weight.py"),
            f"chaos/machines/{{agent/targetops/weights.py,weight}} {AUDIT}/weighed.py",
        ),
        # Its judges are those of the plays in `installed`.
        Step("installed-docker", 3, slow(INSTALLED, "alone"), PLAYING),
        Step("guides-alone", 2, slow(GUIDES, "alone"), "docs/game-days/your-system.md"),
        Step(
            "overload",
            17,
            slow(f"{AUDIT}/test_rehearsals.py {AUDIT}/test_stores.py {PLAYBOOKS}", "alone"),
            "chaos/audit/{auditing/surge.py,rehearsals/capacity.py} chaos/systems/surges.py playbooks/rising-load.yaml",
        ),
        Step(
            "drills",
            11,
            slow(f"-n 2 {DRILLS}/test_shop.py"),
            f"chaos/{{commands/drills,engine/drill}} docs/examples/shop/drills reports/judges/drill {DRILLS}",
        ),
        # One at a time: while a second cluster starts, every node of the first is slow.
        Step("drills-database", 6, slow(f"{DRILLS}/test_database.py"), f"chaos/engine/drill playbooks/drills {DRILLS}"),
        Step(
            "decks",
            9,
            slow(f"-n 2 {DRILLS}/test_deck.py"),
            "chaos/{drills,faults/changes,machines/docker/compose.py,machines/players_files.py,systems/crowds.py}",
        ),
        # They allow no failed request, and on a busy host a read that runs into its router's deadline is one.
        Step("releases", 17, slow("tests/e2e/test_releases.py"), "cluster/{gameday/releases,sim/releases}"),
        # Kubernetes fills both cores while it starts, and its pods starve beside containers with a CPU weight.
        Step("pods", 17, slow(f"{PODS}/test_pods.py"), f"chaos/kubernetes {PODS}"),
        Step(
            "pods-healing",
            12,
            slow(f"{PODS}/test_healing.py"),
            "chaos/kubernetes/{deaths.py,restarts.py,witness.py,faults} reports/judges/healing.py",
        ),
        Step(
            "kubernetes",
            14,
            slow(f"{PODS}/test_chart.py {PODS}/test_drill.py {PODS}/test_guide.py {PODS}/test_kubeconfigs.py"),
            "chaos/kubernetes/{chart,credentials.py,kubeconfig.py,proxy.py} docs/game-days/kubernetes.md",
        ),
        Step("kubernetes-database", 13, slow(f"{PODS}/test_database.py"), "cluster/gameday/kubernetes"),
    ],
}
