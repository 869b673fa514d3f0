"""A locustfile's declared writes get the verdict of a journey."""

import os
import subprocess
import sys

import msgspec
import pytest

from chaos.systems.file import OwnLoad
from chaos.systems.journeys import LOCUST_SWEEP, declares_writes
from chaos.systems.load import RECORDER
from loadgen.journey.driver import WRITES
from loadgen.journey.visitor import writes_in
from loadgen.recorder import ORDERS_VARIABLE, Orders
from reports.checkers.application_writes import check, why_unproven
from reports.checkers.evidence import History
from reports.metrics import load_operations
from tests.helpers.blackstart import wait_until
from tests.helpers.servers.shop import PASSWORD

pytestmark = pytest.mark.long
LOCUSTFILE = """
import os
from locust import HttpUser, constant, task
from blackstart.locust import write

class Shopper(HttpUser):
    wait_time = constant(0.02)

    def on_start(self):
        token = self.client.post("/api/session", json={"password": os.environ["PASSWORD"]}).json()["token"]
        self.client.headers["Authorization"] = f"Bearer {token}"

    @task
    def order(self):
        with write(read=self.find, count=self.copies) as order:
            response = self.client.post("/api/orders", json={"note": order.value})
            if response.status_code == 201:
                order.acknowledge(id=response.json()["id"])

    def find(self, value, id):
        return value in self.client.get(f"/api/orders/{id}").text

    def copies(self, value):
        return [row["note"] for row in self.client.get("/api/latest").json()].count(value)
"""


def test_losses_and_duplicates_are_found_and_an_error_page_is_no_loss(tmp_path, shop):
    locustfile, orders = tmp_path / "shop.py", tmp_path / "load" / "orders.json"
    locustfile.write_text(LOCUSTFILE)
    assert declares_writes(OwnLoad(locustfile="shop.py"), tmp_path)
    orders.parent.mkdir()
    orders.write_bytes(msgspec.json.encode(Orders(run=str(tmp_path), nodes=[], host=shop.url)))
    environment = {**os.environ, ORDERS_VARIABLE: str(orders), "PASSWORD": PASSWORD}

    def history():
        return History.read(tmp_path / "history")

    def final_check():
        (tmp_path / "history" / "sweep.log").unlink(missing_ok=True)
        argv = [sys.executable, *LOCUST_SWEEP[1:], str(locustfile), "0.2"]
        subprocess.run(argv, env=environment, check=True)
        return check(history(), [])

    argv = [sys.executable, "-m", "locust", "-f", f"{RECORDER},{locustfile}", "--headless", "-u2", "-H", shop.url]
    with subprocess.Popen(argv, env=environment, stderr=subprocess.DEVNULL) as locust:
        try:
            wait_until(lambda: len(shop.orders) > 8 and not why_unproven(history().operations))
        finally:
            locust.terminate()
    requests = {operation.key for operation in load_operations(history().operations)}
    assert requests == {"POST /api/session", "POST /api/orders"}, "reading back is no load"
    orders.with_name(WRITES).write_bytes(msgspec.json.encode(writes_in(history().operations)))

    del shop.orders[2]
    shop.store(shop.store(shop.orders[3]) and shop.orders[3])
    result = final_check()
    assert (result.counts["lost"], result.counts["duplicated"]) == (1, 1)
    assert result.findings[0]["request"] == "Shopper.order"
    shop.orders = type("Broken", (dict,), {"__contains__": lambda self, number: number == 1 or 1 / 0})(shop.orders)
    shop.handle_error = lambda *_: None
    assert final_check().counts["lost"] == 0
