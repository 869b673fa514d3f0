"""The words and facts with which the platform's verdict and report describe the database."""

from __future__ import annotations

from reports.judges.system_report import Traits

TRAITS = Traits(
    subject="The database",
    gateway="router",
    roles={
        "storage": "holds replicas of the partitions",
        "router": "takes the clients' requests",
        "gac": "GAC, global admission control",
        "memds": "MemDS, the map of the partitions",
        "autoadmin": "the control plane",
        "identity": "checks who is asking",
        "archive": "keeps logs and backups",
    },
    has_own_clients=True,
    has_whole_zones=True,
    has_partitions=True,
    has_all_checks=True,
    sums_writes=True,
)
RUNTIMES = {
    "simulated": "A simulation of our database with {}",
    "embedded": "Our database in one process, with {} and simulated disks",
    "docker": "Our database: {} in containers",
    "local": "Our database: {} in network namespaces",
    "kubernetes": "Our database: {} on Kubernetes",
}
