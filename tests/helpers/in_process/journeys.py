"""A journey's game day without a machine."""

import threading

import msgspec

from loadgen.journey import driver, file
from loadgen.journey.client import terms_of
from loadgen.journey.read_back import ReadBack
from loadgen.journey.visitor import writes_in
from loadgen.recorder import Orders, encoded
from reports.judges.checkers import application_writes as checker
from reports.judges.checkers.evidence import History
from tests.helpers.blackstart import wait_until
from tests.helpers.servers.shop import PASSWORD


class Day:
    """The steps of a game day's load, in this process."""

    def __init__(self, folder, shop, text, **more):
        self.folder = folder
        loaded = file.parse(text, "shop.yaml", {"PASSWORD": PASSWORD})
        journeys = {"shop.yaml": loaded.journey.model_dump(mode="json", by_alias=True, exclude_unset=True)}
        orders = Orders(
            run=str(folder), nodes=[], host=shop.url, journeys=journeys, rate=100, users=3, settle_s=0.05, **more
        )
        self._path = folder / "load" / "orders.json"
        self._path.parent.mkdir()
        self._path.write_bytes(encoded(orders))
        self.driver = driver.JourneyDriver(self._path, driver.Secrets(dict(loaded.variables)))
        self.problem = self.driver.prove().problem
        self.terms = terms_of("shop.yaml", loaded)
        self.visitor = self.driver.visitor(driver.value_log_of(orders, "test"))
        self._read_back = ReadBack()

    def write(self, count=1, *, read=True):
        assert not self.problem
        for _ in range(count):
            written = self.visitor.write(self.terms)
            if read:
                self.read(written)
        return written

    def read(self, written):
        self._read_back.read(self.visitor, written)

    def load_until(self, condition):
        load = threading.Thread(target=self.driver.load)
        load.start()
        try:
            wait_until(condition)
        finally:
            self.driver.stopping.set()
            load.join()

    def history(self):
        return History.read(self.folder / "history")

    def check(self, *strikes):
        self._path.with_name(driver.WRITES).write_bytes(msgspec.json.encode(writes_in(self.history().operations)))
        driver.sweep(self._path, self.driver.visitor, patience_s=0.3)
        self.result = checker.check(self.history(), strikes)
        return self.result.result, {fate: count for fate, count in self.result.counts.items() if count}
