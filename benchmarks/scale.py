"""``make scale``: repair and maintenance of a large table on real nodes, under a steady load of gets and puts."""

from __future__ import annotations

import argparse
import shutil
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, closing, contextmanager, suppress
from functools import partial
from math import inf
from pathlib import Path
from random import Random, choice
from statistics import quantiles
from threading import Event
from typing import Any, NamedTuple

from benchmarks.closed_loop import TIMEOUTS
from benchmarks.subjects.backups import ITEM_BYTES, TABLE, definition, item_of, make_table, restore_figures, started
from cluster.commands.backups.client import ApiClient
from cluster.runtime.control import Control, ControlError
from cluster.wire.json import encode
from loadgen.address import Address
from loadgen.dynamodb.client import Connection, MaybeSent, NotSent, signers_for

CLIENTS = 32
QUIET_S = 20
LIMIT_S = 1200
SLOW_COPY_PUTS_PER_S = 500
SLOW_COPY_DELAY = "250ms"
"""Each round trip of a copy carries 600 KB, so a gigabyte then takes seven minutes."""


class Sample(NamedTuple):
    due: float
    seconds: float
    put: bool
    failure: str
    """Empty if the request succeeded."""


class Scale:
    """Each public method without arguments is a phase."""

    def __init__(self, api: ApiClient, options: argparse.Namespace) -> None:
        self._api, self._cluster, self._options = api, api.cluster, options
        self._control = Control(api.cluster.peers, api.cluster.key)
        self._storage = [name for name in api.cluster.nodes if name.startswith("storage")]
        self._samples: list[Sample] = []
        self._top_rate = 0.0
        self._remark = ""

    def baseline(self) -> None:
        """Long enough to include the periodic work of nodes."""
        time.sleep(4 * QUIET_S)

    def rebuild(self) -> None:
        node, group = self._follower()
        self._control.call(node, "rebuild-replica", {"group": group, "why": "benchmark", "sources": self._storage})
        until(lambda: not any(replica["damaged"] for _, replica in self._replicas()))

    def top_rate(self) -> None:
        """Puts as fast as they are answered, to find the rate for the next phases."""
        samples: list[Sample] = []
        with self.load(inf, 1.0, samples):
            time.sleep(QUIET_S)
        self._top_rate = sum(not sample.failure for sample in samples) / QUIET_S
        self._remark = f"{self._top_rate:,.0f} puts a second"

    def _more_puts(self) -> AbstractContextManager[None]:
        return self.load(max(1.0, self._top_rate / 3 - self._options.rate / 2), 1.0)

    def busy(self) -> None:
        """The baseline for the next phase: a third of the top write rate, without a fault."""
        with self._more_puts():
            time.sleep(2 * QUIET_S)

    def replace(self) -> None:
        """A follower loses its disk while a third of the top write rate goes on."""
        with self._more_puts(), self._replacing(self._follower()[0]):
            pass

    def replace_slowly(self) -> None:
        """The same, but its zone is far away, which draws the copy out until half the table's size has been written."""
        node, _ = self._follower()
        zone = f"--select=role=storage,az={self._cluster.nodes[node].az}"
        with self.load(SLOW_COPY_PUTS_PER_S, 1.0), self._replacing(node) as written_mb:
            self._command("fault", "inject", "latency", zone, "--for=10m", f"--with=delay: {SLOW_COPY_DELAY}")
            until(lambda: written_mb() >= self._options.megabytes / 2)
            self._command("fault", "heal")

    @contextmanager
    def _replacing(self, node: str) -> Iterator[Callable[[], float]]:
        """Wipe a node's disk, and at the end wait for its replacements. Yields how much has been written since."""
        lost = {replica["group"] for holder, replica in self._replicas() if holder == node}
        copies, failed = self._events("snapshot-installed", lost), self._events("snapshot-failed", lost)
        replaced = self._events("replacement-done") + len(self._control.call(node, "status")["replicas"])
        self._wipe(node)
        first = len(self._samples)

        def written_mb() -> float:
            puts = sum(sample.put and not sample.failure for sample in self._samples[first:])
            return puts * ITEM_BYTES / 1e6

        yield written_mb
        until(lambda: self._events("replacement-done") >= replaced)
        copies = self._events("snapshot-installed", lost) - copies
        failed = self._events("snapshot-failed", lost) - failed
        self._remark = f"replicas lost: {len(lost)}, copies: {copies}, failed: {failed}; {written_mb():.0f} MB written"

    def _wipe(self, node: str) -> None:
        for replica in self._control.call(node, "status")["replicas"]:
            if replica["leader"]:  # requests would wait for its lease, which is not what is measured here
                self._control.call(node, "transfer", {"group": replica["group"]})
        answered = len(self._samples)
        until(lambda: len(self._samples) > answered + 10 * CLIENTS)  # routers learn of leaders with their requests
        volume = self._cluster.nodes[node].data_mount()  # it can be reached only while the process exists
        assert volume is not None
        self._cluster.signal([node], signal.SIGSTOP)
        for directory in ("log", "pages"):
            shutil.rmtree(Path(volume, directory))
        self._cluster.kill([node])
        self._cluster.boot([node])

    def _events(self, event: str, groups: Collection[str] = ("",)) -> int:
        """How often the nodes have logged an event that names one of the groups; by default, any."""
        files = (node.events for node in self._cluster.nodes.values() if node.events.exists())
        lines = (line for file in files for line in file.read_text().splitlines() if f'"event":"{event}"' in line)
        return sum(any(group in line for group in groups) for line in lines)

    def drain(self) -> None:
        self._empty(self._follower()[0])

    def move(self) -> None:
        """A leader's replica moves. Balancing alone would not do, since it may choose a small replica."""
        self._undrain()
        self._empty(next(node for node, replica in self._replicas() if replica["leader"]))
        self._undrain()

    def _empty(self, node: str) -> None:
        self._remark = f"large replicas: {sum(holder == node for holder, _ in self._replicas())}"
        self._command("cluster", "drain", node)
        until(lambda: not self._control.call(node, "status")["replicas"])

    def _undrain(self) -> None:
        """Wait until the drained node has its share again."""
        (node,), done = self._ask_control_plane("drain", {})["drained"], self._events("replacement-done")
        self._command("cluster", "undrain", node)
        until(lambda: done < self._events("replacement-done") == self._events("replacement-began"))

    def scrub(self) -> None:
        self._command("cluster", "scrub")

    def fast_scrub(self) -> None:
        self._command("cluster", "scrub", "--fast")

    def split(self) -> None:
        _, group = self._follower()
        self._ask_control_plane("split", {"group": group})
        until(lambda: all(replica["group"] != group for _, replica in self._replicas()))

    def _ask_control_plane(self, method: str, params: object) -> Any:
        admins = (name for name in self._cluster.nodes if name.startswith("autoadmin"))
        acting = next(name for name in admins if self._control.call(name, "status")["acting"])
        return self._control.call(acting, method, params, LIMIT_S)

    def tables(self) -> None:
        for name in map("further-{}".format, range(self._options.tables)):
            make_table(self._api, name, "CreateTable", **definition(name, 1))

    def memds_paused(self) -> None:
        self._command("fault", "inject", "pause", "--select=role=memds", f"--for={QUIET_S}s", "--unsafe")
        time.sleep(QUIET_S)

    def faults(self) -> None:
        """Repeat this phase to see whether the nodes' use of resources levels off."""
        end, cpu_s = time.monotonic() + 60 * self._options.minutes, self._total("cpu_s")
        while time.monotonic() < end:
            fault, node = choice(("partition", "pause", "latency")), choice(self._storage)  # a restart would hide leaks
            self._command("fault", "inject", fault, f"--select=node={node}", "--for=5s", "--unsafe")
            time.sleep(QUIET_S)
        files = sum(len(list((process / "fd").iterdir())) for process in self._processes())
        disk, cpu_s = self._total("disk_bytes") - self._total("disk_free_bytes"), self._total("cpu_s") - cpu_s
        self._remark = f"all storage nodes: {files:,} descriptors, {disk / 1e9:.2f} GB, {cpu_s:.0f} s of CPU"

    def _total(self, figure: str) -> float:
        return float(sum(self._control.call(node, "status")[figure] for node in self._storage))

    def recover(self) -> None:
        """All storage is filled from the archive again. No request can succeed meanwhile."""
        self._command("cluster", "recover", "--despite-living")

    def _command(self, *arguments: str) -> None:
        command = [sys.executable, "-m", "blackstart", *arguments, "--cluster", self._cluster.id, "--force"]
        subprocess.run(command, check=True, stdout=sys.stderr, timeout=LIMIT_S)

    def _replicas(self) -> list[tuple[str, dict[str, Any]]]:
        held = ((node, self._control.call(node, "status")["replicas"]) for node in self._storage)
        return [(node, replica) for node, replicas in held for replica in replicas if replica["table"] == TABLE]

    def _follower(self) -> tuple[str, str]:
        return next((node, replica["group"]) for node, replica in self._replicas() if not replica["leader"])

    @contextmanager
    def load(self, rate: float, puts: float, samples: list[Sample] | None = None) -> Iterator[None]:
        """Send ``rate`` requests a second, of which ``puts`` is the share of puts."""
        over, kept = Event(), self._samples if samples is None else samples
        with ThreadPoolExecutor(CLIENTS) as threads:
            clients = threads.map(partial(self._send, rate, puts, kept, time.monotonic(), over), range(CLIENTS))
            try:
                yield
            finally:
                over.set()
            list(clients)

    def _send(self, rate: float, puts: float, samples: list[Sample], began: float, over: Event, number: int) -> None:
        """One client's share of an open-loop load: latency counts from when a request was due."""
        cluster, rng = self._cluster, Random(f"{rate}/{number}")
        router = Address.of(rng.choice(list(cluster.endpoints.values())))
        (signer,) = signers_for((router,), cluster.access_key, cluster.secret_key, cluster.region)
        with closing(Connection(router, TIMEOUTS)) as connection:
            while not over.wait((due := began + number / rate) - time.monotonic()):
                item, put = item_of(rng.randrange(self._options.megabytes * 10**6 // ITEM_BYTES)), rng.random() < puts
                body = {"Item": item} if put else {"Key": {"pk": item["pk"]}, "ConsistentRead": True}
                request = signer.request(
                    "PutItem" if put else "GetItem", encode({"TableName": TABLE, **body}), time.time()
                )
                try:
                    failure = "" if (status := connection.exchange(request).status) == 200 else f"HTTP {status}"
                except (MaybeSent, NotSent):
                    failure = "no answer"
                samples.append(Sample(due, time.monotonic() - due, put, failure))
                number += CLIENTS

    def _processes(self) -> list[Path]:
        return [Path(f"/proc/{self._cluster.nodes[name].pid()}") for name in self._storage]

    def peak_mib(self) -> int:
        """The most memory that a storage node has had since the last call."""
        peak = max(int((it / "status").read_text().split("VmHWM:")[1].split()[0]) for it in self._processes())
        for process in self._processes():
            (process / "clear_refs").write_text("5")
        return peak >> 10

    def measure(self, phase: str) -> str:
        """Run a phase, and return its row of the table."""
        began, self._remark = time.monotonic(), ""
        getattr(self, phase)()
        ended = time.monotonic()
        until(lambda: all(sample.due > ended for sample in self._samples[-4 * CLIENTS :]))
        samples = [sample for sample in self._samples if began <= sample.due < ended]
        gets, puts = (quantiles([1000 * it.seconds for it in samples if it.put == put], n=100)[98] for put in (0, 1))
        failures = Counter(sample.failure for sample in samples if sample.failure)
        failed = f"{failures.total():,} of {len(samples):,}" + "".join(f", {why}: {n}" for why, n in failures.items())
        cells = phase, f"{ended - began:.0f} s", f"{gets:.0f} ms", f"{puts:.0f} ms", failed, f"{self.peak_mib()} MiB"
        return f"| {' | '.join(cells)} | {self._remark} |"


def until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + LIMIT_S
    while time.monotonic() < deadline:
        time.sleep(1)
        with suppress(ControlError):
            if condition():
                return
    raise TimeoutError(f"the phase did not end within {LIMIT_S} s")


def main() -> None:
    phases = ["baseline", "rebuild", "drain", "move", "top_rate", "busy", "replace", "replace_slowly", "split"]
    phases += "tables", "scrub", "fast_scrub", "memds_paused", *["faults"] * 6, "recover"
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=2000, help="of the table")
    parser.add_argument("--partitions", type=int, default=2)
    parser.add_argument("--tables", type=int, default=1000, help="further, empty ones")
    parser.add_argument("--rate", type=float, default=200, help="requests a second, half of them puts of 4 KB")
    parser.add_argument("--minutes", type=float, default=10, help="of each phase with faults")
    parser.add_argument("--phases", nargs="+", choices=dict.fromkeys(phases), default=phases)
    options = parser.parse_args()
    with started("local", options.megabytes) as api:
        for what, value in restore_figures(api, options.megabytes, options.partitions).items():
            print(f"{what}: {value}", flush=True)
        scale = Scale(api, options)
        print(f"largest node during the restore: {scale.peak_mib()} MiB")
        print("\n| Phase | Took | p99 of gets | p99 of puts | Failed | Largest node | |\n" + "| --- " * 7 + "|")
        with scale.load(options.rate, 0.5):
            for phase in options.phases:
                print(scale.measure(phase), flush=True)


if __name__ == "__main__":
    main()
