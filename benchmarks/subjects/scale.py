"""``make scale``: repair and maintenance of a large table on real nodes, under a steady load of gets and puts."""

from __future__ import annotations

import argparse
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path
from random import Random
from statistics import quantiles
from threading import Event
from typing import Any, NamedTuple

from benchmarks.closed_loop import TIMEOUTS
from benchmarks.subjects.backups import ITEM_BYTES, TABLE, definition, item_of, make_table, restore_figures, started
from chaos.commands.backups.client import ApiClient
from cluster.runtime.control import Control, ControlError
from cluster.wire.json import encode
from loadgen.address import Address
from loadgen.client import Connection, MaybeSent, NotSent, signers_for

CLIENTS = 32
QUIET_S = 20
LIMIT_S = 1200


class Sample(NamedTuple):
    due: float
    seconds: float
    put: bool
    ok: bool


class Scale:
    """Each public method without arguments is a phase."""

    def __init__(self, api: ApiClient, options: argparse.Namespace) -> None:
        self._api, self._cluster, self._options = api, api.cluster, options
        self._control = Control(api.cluster.peers, api.cluster.key)
        self._storage = [name for name in api.cluster.nodes if name.startswith("storage")]
        self._samples: list[Sample] = []

    def after_restore(self) -> None:
        """Checkpoints and archiving go on after the table serves, and would distort the baseline."""
        time.sleep(2 * QUIET_S)

    def quiet(self) -> None:
        time.sleep(QUIET_S)

    def rebuild(self) -> None:
        node, group = self._follower()
        self._control.call(node, "rebuild-replica", {"group": group, "why": "benchmark", "sources": self._storage})
        until(lambda: not any(replica["damaged"] for _, replica in self._replicas()))

    def drain(self) -> None:
        node, _ = self._follower()
        self._ask_control_plane("drain", {"nodes": [node]})  # the command does not wait for so long a copy
        until(lambda: not self._control.call(node, "status")["replicas"])

    def scrub(self) -> None:
        self._command("scrub")

    def split(self) -> None:
        _, group = self._follower()
        self._ask_control_plane("split", {"group": group})
        until(lambda: all(replica["group"] != group for _, replica in self._replicas()))

    def _ask_control_plane(self, method: str, params: object) -> None:
        admins = (name for name in self._cluster.nodes if name.startswith("autoadmin"))
        acting = next(name for name in admins if self._control.call(name, "status")["acting"])
        self._control.call(acting, method, params, LIMIT_S)

    def tables(self) -> None:
        for name in map("further-{}".format, range(self._options.tables)):
            make_table(self._api, name, "CreateTable", **definition(name, 1))

    def memds_paused(self) -> None:
        self._command("fault", "inject", "pause", "--select=role=memds", f"--for={QUIET_S}s", "--unsafe")
        self.quiet()

    def _command(self, *arguments: str) -> None:
        command = [sys.executable, "-m", "blackstart", *arguments, "--cluster", self._cluster.id, "--force"]
        subprocess.run(command, check=True, stdout=sys.stderr, timeout=LIMIT_S)

    def _replicas(self) -> list[tuple[str, dict[str, Any]]]:
        held = ((node, self._control.call(node, "status")["replicas"]) for node in self._storage)
        return [(node, replica) for node, replicas in held for replica in replicas if replica["table"] == TABLE]

    def _follower(self) -> tuple[str, str]:
        return next((node, replica["group"]) for node, replica in self._replicas() if not replica["leader"])

    def send(self, number: int, began: float, over: Event) -> None:
        """One client's share of an open-loop load: latency counts from when a request was due."""
        cluster, rng = self._cluster, Random(number)
        router = Address.of(rng.choice(list(cluster.endpoints.values())))
        (signer,) = signers_for((router,), cluster.access_key, cluster.secret_key, cluster.region)
        with closing(Connection(router, TIMEOUTS)) as connection:
            while not over.wait((due := began + number / self._options.rate) - time.monotonic()):
                item, put = item_of(rng.randrange(self._options.megabytes * 10**6 // ITEM_BYTES)), rng.random() < 0.5
                body = {"Item": item} if put else {"Key": {"pk": item["pk"]}, "ConsistentRead": True}
                request = signer.request(
                    "PutItem" if put else "GetItem", encode({"TableName": TABLE, **body}), time.time()
                )
                ok = False
                with suppress(MaybeSent, NotSent):
                    ok = connection.exchange(request).status == 200
                self._samples.append(Sample(due, time.monotonic() - due, put, ok))
                number += CLIENTS

    def measure(self, phase: str) -> str:
        """Run a phase, and return its row of the table."""
        processes = [Path(f"/proc/{self._cluster.nodes[name].pid()}") for name in self._storage]
        for process in processes:
            (process / "clear_refs").write_text("5")  # resets the peak
        began = time.monotonic()
        getattr(self, phase)()
        ended = time.monotonic()
        until(lambda: all(sample.due > ended for sample in self._samples[-4 * CLIENTS :]))
        samples = [sample for sample in self._samples if began <= sample.due < ended]
        gets, puts = (quantiles([1000 * it.seconds for it in samples if it.put == put], n=100)[98] for put in (0, 1))
        peak = max(int((process / "status").read_text().split("VmHWM:")[1].split()[0]) for process in processes)
        failed = f"{sum(not sample.ok for sample in samples)} of {len(samples):,}"
        return f"| {phase} | {ended - began:.0f} s | {gets:.0f} ms | {puts:.0f} ms | {failed} | {peak >> 10} MiB |"


def until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + LIMIT_S
    while time.monotonic() < deadline:
        time.sleep(1)
        with suppress(ControlError):
            if condition():
                return
    raise TimeoutError(f"the phase did not end within {LIMIT_S} s")


def main() -> None:
    phases = ["after_restore", "quiet", "rebuild", "drain", "scrub", "split", "tables", "memds_paused"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=2000, help="of the table")
    parser.add_argument("--partitions", type=int, default=2)
    parser.add_argument("--tables", type=int, default=1000, help="further, empty ones")
    parser.add_argument("--rate", type=float, default=200, help="requests a second, half of them puts of 4 KB")
    parser.add_argument("--phases", nargs="+", choices=phases, default=phases)
    options = parser.parse_args()
    with started("local", options.megabytes) as api, ThreadPoolExecutor(CLIENTS) as threads:
        for what, value in restore_figures(api, options.megabytes, options.partitions).items():
            print(f"{what}: {value}", flush=True)
        scale, over, began = Scale(api, options), Event(), time.monotonic()
        clients = [threads.submit(scale.send, number, began, over) for number in range(CLIENTS)]
        print("\n| Phase | Took | p99 of gets | p99 of puts | Failed | Largest node |\n" + "| --- " * 6 + "|")
        try:
            for phase in options.phases:
                print(scale.measure(phase), flush=True)
        finally:
            over.set()
        for client in clients:
            client.result()


if __name__ == "__main__":
    main()
