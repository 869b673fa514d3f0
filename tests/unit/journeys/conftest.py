import threading

import pytest

from blackstart._shared.timekeeping import kept_by
from tests.helpers.in_process.journeys import Day
from tests.helpers.in_process.uploads import Clock, Uploads
from tests.helpers.servers.shop import API, Shop


@pytest.fixture
def shop(monkeypatch):
    for name, value in {"proof.GRACE_S": 0.3, "proof.POLL_S": 0.02, "final_reads.PAUSES_S": (0.02, 0.05)}.items():
        monkeypatch.setattr(f"loadgen.journey.{name}", value)
    with Shop() as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def begin(tmp_path, shop):
    return lambda text=API, **orders: Day(tmp_path, shop, text, **orders)


@pytest.fixture
def uploads():
    clock = Clock()
    with kept_by(clock):
        yield Uploads(clock)
