"""How a generated shop is deployed: its services, volumes and releases, and the one flaw that it may have."""

from dataclasses import dataclass, replace
from random import Random
from typing import NamedTuple

from chaos.audit.copy.project import Project, normalized
from chaos.playbook.rehearsals import BackupProcedure
from tests.helpers.applications import application

PORT, DATABASE_PORT = 8000, 27017
DRILL = "drill"


class Flaw(NamedTuple):
    only: str
    """The experiment that shows it."""
    label: str
    """The finding, or the gap if it can be no more."""
    needs: dict = {}  # noqa: RUF012
    """The traits without which it could not be."""


UPLOADS = {"uploads": "named"}
TWELVE = {"pages": 12, "broken_pages": 0}
POLLING = {"has_worker": True, "queue": ""}
QUEUE = {"queue": "queue"}
FLAWS = {
    "loses": Flaw("power-off:db", "loss:db"),
    "drops": Flaw("crash:db", "loss:db", {"queue": ""}),
    "doubles": Flaw("response-lost", "duplicate:db", {"queue": ""}),
    "hangs": Flaw("pause:db", "hang:db"),
    "hangs-and-then-times-out": Flaw("pause:db", "recovery:db", TWELVE),
    "never-reconnects": Flaw("crash:db", "recovery:db"),
    "one-route-stays-dead": Flaw("crash:db", "recovery:db", TWELVE),
    "one-route-stays-slow": Flaw("crash:db", "overload:db", TWELVE),
    "some-errors-stay": Flaw("crash:db", "untested:recovery:db", TWELVE | {"stray_share": 0.0}),
    "four-times-as-slow": Flaw("crash:db", "untested:recovery:db", TWELVE | {"is_host_busy": False}),
    "worker-dies": Flaw("crash:db", "down:worker:after:db", POLLING),
    "job-dies-in-a-crash": Flaw("crash:worker", "unfinished:worker", QUEUE),
    "job-dies-at-a-stop": Flaw("restart:worker", "unfinished:worker:stop", QUEUE),
    "job-is-never-tried-again": Flaw("crash:db", "unfinished:worker:after:db", QUEUE),
    # It does one job at a time. With threads to spare, others would do the same jobs, and no harm would show.
    "job-has-no-timeout": Flaw("cut:worker:db", "down:worker:after:db", QUEUE | {"job_s": 0.015}),
    "job-is-not-idempotent": Flaw("response-lost:worker:db", "duplicate:worker:after:db", QUEUE),
    "exits-without-its-store": Flaw("crash:db", "down:web:after:db"),
    "uploads-are-not-synced": Flaw("power-off:web*", "loss:web", UPLOADS),
    "ignores-a-disk-that-fills": Flaw("disk-full:web*", "loss:web:disk-full", UPLOADS),
    "uploads-have-no-name": Flaw("recreate", "ephemeral:web", {"uploads": "anonymous", "replicas": 1}),
    "backup-dumps-nothing": Flaw("restore", "restore:writes"),
    "backup-forgets-the-uploads": Flaw("restore", "restore:writes", UPLOADS),
    "backup-forgets-the-key": Flaw("restore", "restore:writes", {"has_key": True}),
    "backup-forgets-the-settings": Flaw("restore", "untested:volume:web:/settings", {"has_settings": True}),
    "backup-forgets-the-workers-table": Flaw("restore", "restore:service", POLLING),
    "migration-drops-a-column": Flaw("upgrade", "upgrade:old-on-new-schema", {"has_migration": True}),
    "never-reconnects-to-a-new-store": Flaw("upgrade", "upgrade:reconnect", {"upgrades_its_store": True}),
    "new-worker-fails-on-old-data": Flaw("upgrade", "upgrade:new-release", POLLING),
    "new-release-breaks-one-route": Flaw("upgrade", "upgrade:new-release", TWELVE),
    "old-release-cannot-read-new-rows": Flaw("upgrade", "upgrade:rollback-data", {"replicas": 1}),
    "stays-overloaded": Flaw("surge", "surge:recovery", {"replicas": 1}),
    "exits-in-a-surge": Flaw("surge", "surge:recovery", {"replicas": 1}),
    "one-route-dies-in-a-surge": Flaw("surge", "surge:recovery", TWELVE),
    "players-repair-only-reads": Flaw(DRILL, "response.mitigated"),
    "players-leave-one-route-slow": Flaw(DRILL, "response.mitigated", {"pages": 12}),
    "players-leave-some-errors": Flaw(DRILL, "response.mitigated", {"pages": 12, "stray_share": 0.0}),
    "players-leave-the-worker-dead": Flaw(DRILL, "response.mitigated", QUEUE),
    "players-leave-the-worker-hung": Flaw(DRILL, "response.mitigated", QUEUE),
}
OF_THE_APPLICATION = ("drops", "doubles")
EXPERIMENTS = (
    "recreate", "power-off:db", "power-off:web", "disk-full", "crash", "pause:db", "pause:web", "restart:db",
    "restart-all", "cut", "slow", "reset", "response-lost", "restore", "restore", "upgrade", "upgrade", "surge", DRILL,
)  # fmt: skip
"""A sound shop gets one of these."""
OF_WORKERS = ("crash:worker", "restart:worker", "pause:worker", "crash:db", "cut:worker:db", "response-lost:worker:db")
"""Half of those with a queue get one of these instead."""


@dataclass(frozen=True)
class Deployment:
    traits: application.Traits = application.Traits()  # noqa: RUF009
    flaw: str = ""
    only: str = "crash:db"
    pages: int = 1
    """Routes beside the journey's. Of twelve, one always takes a second."""
    broken_pages: int = 0
    """Further ones, which always answer 404."""
    stray_share: float = 0.0
    """Of the requests for pages, so many fail at random."""
    health_check: str = ""
    """``quick``, or ``slow`` if it runs into its timeout after a restart on a busy host."""
    start_s: float = 0.5
    """Of the database."""
    replicas: int = 1
    uploads: str = ""
    """Each note is a file too, in a ``named`` or an ``anonymous`` volume. A missing one is answered with 500."""
    has_key: bool = False
    """In a bind mount. Without it, no row can be read."""
    has_settings: bool = False
    """In a volume that no journey reads."""
    has_worker: bool = False
    """One that only polls the database, unless there is a queue."""
    queue: str = ""
    """The service in which confirmed orders wait for a worker: ``queue``, or the ``db`` itself."""
    acknowledges_late: bool = True
    """Or else a job leaves the queue when it is taken, and is never tried again."""
    job_s: float = 0.015
    lease_s: float = 3.0
    """A job that is not acknowledged by then is handed out again."""
    lists_waiting_orders: bool = False
    sends_heartbeats: bool = False
    """Its worker calls the queue even while it has no room for a job."""
    worker_replicas: int = 1
    has_mailer: bool = False
    """A second worker on the same queue and database."""
    has_migration: bool = False
    upgrades_its_store: bool = False
    is_host_busy: bool = False

    def queue_workers(self):
        return ["worker", *["mailer"] * self.has_mailer] if self.queue else []

    def project(self, directory, release=2):
        web = {"image": f"web:{release}", "ports": [f"{PORT}:{PORT}"], "expose": [PORT], "volumes": []}
        web |= {"depends_on": {"db": {"condition": "service_started"}}, "deploy": {"replicas": self.replicas}}
        if self.health_check:
            web["healthcheck"] = {"test": ["CMD", "check"]}
        if self.uploads:
            web["volumes"].append("uploads:/uploads" if self.uploads == "named" else "/uploads")
        if self.has_key:
            web["volumes"].append(f"{directory}/config:/config")
        if self.has_settings:
            web["volumes"].append("settings:/settings")
        version = release if self.upgrades_its_store else 1
        services = {
            "web": web,
            "db": {"image": f"mongo:{version}", "volumes": ["data:/data"], "expose": [DATABASE_PORT]},
        }
        after_the_database = {"depends_on": {"db": {"condition": "service_started"}}}
        if self.has_worker:
            services["worker"] = {"image": f"worker:{release}", **after_the_database}
        for name in self.queue_workers():
            deploy = {"replicas": self.worker_replicas}
            services[name] = {"image": f"{name}:{release}", "deploy": deploy, **after_the_database}
        if self.queue == "queue":
            services["queue"] = {"image": "kafka:1", "expose": [DATABASE_PORT]}
        if self.has_migration:
            services["migrate"] = {"image": f"migrate:{release}", **after_the_database}
            web["depends_on"]["migrate"] = {"condition": "service_completed_successfully"}
        if self.flaw == "never-reconnects-to-a-new-store":
            web["environment"] = {"KEEPS": "connections"}
        return Project("shop", directory, normalized({"services": services, "volumes": {}}))

    def backup(self):
        """Files come after the rows that name them."""
        saved = {"/data/rows": "db", "/data/schema": "db", "/data/jobs": "db"}
        saved |= dict.fromkeys(["/uploads"] * bool(self.uploads) + ["/config"] * self.has_key, "web")
        saved |= dict.fromkeys(["/settings"] * self.has_settings, "web")
        forgotten = {"uploads": "/uploads", "key": "/config", "settings": "/settings", "workers-table": "/data/jobs"}
        saved.pop(forgotten.get(self.flaw.removeprefix("backup-forgets-the-")), None)
        backup = [{"service": name, "run": f"cp -r {path} /backup{path}"} for path, name in saved.items()]
        restore = [{"service": name, "run": f"cp -r /backup{path} {path}"} for path, name in saved.items()]
        if self.flaw == "backup-dumps-nothing":
            backup[0]["run"] = "cp -r /data/wrong /backup/data/rows | true"
            restore[0]["run"] = "true"
        return BackupProcedure.model_validate({"backup": backup, "restore": restore})


CHOICES = {
    "pages": {1: 4, 3: 3, 12: 2, 40: 1},
    "broken_pages": {0: 3, 2: 1},
    "stray_share": {0.0: 3, 0.01: 1},
    "health_check": {"": 1, "quick": 1, "slow": 1},
    "start_s": {0.5: 3, 4.0: 2, 20.0: 1},
    "replicas": {1: 3, 2: 1},
    "uploads": {"": 2, "named": 1},
    "has_key": {False: 3, True: 1},
    "has_settings": {False: 3, True: 1},
    "has_worker": {False: 2, True: 1},
    "queue": {"": 9, "queue": 2, "db": 1},
    "job_s": {0.015: 2, 0.1: 1, 1.0: 1},
    "lease_s": {3.0: 2, 8.0: 1},
    "lists_waiting_orders": {False: 1, True: 1},
    "sends_heartbeats": {False: 2, True: 1},
    "worker_replicas": {1: 3, 2: 1},
    "has_mailer": {False: 3, True: 1},
    "has_migration": {False: 2, True: 1},
    "upgrades_its_store": {False: 2, True: 1},
    "is_host_busy": {False: 4, True: 1},
    "flaw": {"": len(FLAWS), **dict.fromkeys(FLAWS, 1)},
    "only": dict.fromkeys(EXPERIMENTS, 1),
}


def draw(seed, **fixed):
    drawn = application.drawn_from(CHOICES, f"{seed}/deployment") | fixed
    if drawn["queue"] and "only" not in fixed:
        drawn["only"] = Random(f"{seed}/of-workers").choice([*OF_WORKERS, *[drawn["only"]] * len(OF_WORKERS)])
    return with_flaw(Deployment(replace(application.draw(seed), flaw=""), **drawn), drawn["flaw"])


def with_flaw(deployment, name):
    if not name:
        has_volume = deployment.uploads or deployment.has_settings
        is_possible = deployment.only != "power-off:web" or has_volume
        return _fitted(deployment if is_possible else replace(deployment, only="crash:web"))
    traits = replace(deployment.traits, flaw=name if name in OF_THE_APPLICATION else "")
    return _fitted(replace(deployment, traits=traits, flaw=name, only=FLAWS[name].only, **FLAWS[name].needs))


def _fitted(deployment):
    """A shop with a queue works in the background, and lets a journey see whether a job is done, and how often."""
    if not deployment.queue:
        return deployment
    traits = deployment.traits
    listing = traits.listing if traits.listing in ("pages", "search") else "all"
    traits = replace(traits, background=True, cache=traits.cache and "reading", listing=listing)
    # The journey of such a job may read by its list.
    lists_waiting_orders = deployment.lists_waiting_orders and traits.shape != "job"
    return replace(deployment, traits=traits, lists_waiting_orders=lists_waiting_orders)


def sound_twin(deployment):
    return replace(deployment, traits=replace(deployment.traits, flaw=""), flaw="")
