"""``python -m cluster.supervisor.shop CLUSTER`` becomes Locust, with the shop at the region's address.

The keys go into its environment, since a command line is open to every user of the machine.
"""

from __future__ import annotations

import os
import sys
import time

from cluster import runtime
from cluster.gameday.locustfile.source import SHIPPED, variables_for
from cluster.supervisor.address import balanced
from loadgen.fleet import Credentials

USERS = 20
"""They leave two cores room for faults."""


def become_shop(cluster_id: str) -> None:
    while (url := balanced(cluster_id)) is None:
        time.sleep(0.1)
    cluster = runtime.attach(cluster_id)
    variables = variables_for(url, Credentials(cluster.access_key, cluster.secret_key, cluster.region))
    options = ["--headless", "--only-summary", "--loglevel=WARNING", f"--users={USERS}", f"--host={url}"]
    os.execve(sys.executable, [sys.executable, "-m", "locust", "-f", str(SHIPPED / "shop.py"), *options], variables)


if __name__ == "__main__":
    become_shop(sys.argv[1])
