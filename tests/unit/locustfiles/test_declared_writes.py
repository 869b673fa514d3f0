"""A locustfile's declared writes get the verdict of a journey."""

import threading

import pytest

from chaos.systems.file import OwnLoad
from chaos.systems.locustfile import declares_writes
from reports.judges.checkers.application_writes import check, why_unproven
from reports.judges.checkers.evidence import History
from tests.helpers.servers.shop import PASSWORD, Shop

pytestmark = pytest.mark.long
LOCUSTFILE = """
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


@pytest.fixture
def shop():
    with Shop() as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def stopped(play, shop):
    played = play(LOCUSTFILE, {"PASSWORD": PASSWORD}, host=shop.url, users=2)
    played.until(lambda: len(shop.orders) > 8 and not why_unproven(History.read(played.run.history).operations))
    played.control.stop()
    return played


def final_check(played):
    played.control.sweep(0.2, lambda: None)
    return check(History.read(played.run.history), [])


def test_losses_and_duplicates_are_found(stopped, shop):
    del shop.orders[2]
    shop.store(shop.store(shop.orders[3]) and shop.orders[3])
    result = final_check(stopped)
    assert (result.counts["lost"], result.counts["duplicated"]) == (1, 1)
    assert result.findings[0]["request"] == "task Shopper.order"
    assert {request.key for request in stopped.requests()} == {"POST /api/session", "POST /api/orders"}


def test_an_error_page_is_no_loss(stopped, shop):
    shop.orders = type("Broken", (dict,), {"__contains__": lambda self, number: number == 1 or 1 / 0})(shop.orders)
    shop.handle_error = lambda *_: None
    assert final_check(stopped).counts["lost"] == 0


@pytest.mark.parametrize(
    ("source", "declares"),
    [
        ("from blackstart.locust import write\nwith write(read=f): ...", True),
        ("import blackstart.locust\nwith blackstart.locust.write(read=f): ...", True),
        ("from blackstart.locust import check\nsys.stdout.write('')", False),
        ("def write(): ...", False),
    ],
)
def test_only_a_file_that_declares_writes_must_show_some(tmp_path, source, declares):
    (tmp_path / "shop.py").write_text(source)
    assert declares_writes(OwnLoad(locustfile="shop.py"), tmp_path) == declares
