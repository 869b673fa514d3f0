"""The store as a system under test: each game day starts its servers and stops them afterwards."""

import os
import time

from acme.client import Store
from blackstart import Chart, Invocation, Summary, System


class StoreSystem(System):
    name = "acme.store"
    checkers = ("acme.prompt",)

    def set_up(self):
        self.sizes = []
        self.machine.start(list(self.nodes))

    def health(self, node):
        client = Store()
        client.address = self.machine.address(node)
        client.invoke(Invocation("read", "health"))  # raises if the server does not answer
        self.sizes.append((time.time(), os.path.getsize(f"{self.nodes[node].settings['directory']}/store.db")))
        return ""

    def report(self):
        files = sorted({f"{node.settings['directory']}/store.db" for node in self.nodes.values()})
        return {"Database files": [f"{file}: {os.path.getsize(file):,} bytes" for file in files]}

    def summary(self):
        return Summary("The store kept every write", Chart("Size of the database", {"store.db": self.sizes}, "bytes"))

    def tear_down(self):
        self.machine.stop(list(self.nodes))
