"""Which stores have something to lose, and when the audit's own writes do not speak for the application's."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from chaos.audit.data import durability
from chaos.audit.model.layout import Service, Store
from loadgen.clients.base import Volatile
from loadgen.clients.rabbitmq import RabbitMQ
from reports.judges.audit import Writes
from tests.helpers.in_process.audits import CRASH, CUT_POWER, ERROR, LAYOUT, audited, seen

UNLOGGED = Volatile("unlogged tables", ["shop.orders"], "log them")


def with_store(store):
    return replace(LAYOUT, services=LAYOUT.services | {"db": Service(store=store)})


def gaps_of(monkeypatch, look, layout=LAYOUT):
    monkeypatch.setattr(durability, "connect", lambda *_: SimpleNamespace(volatile_objects=look))
    return list(durability.durability_gaps(SimpleNamespace(project=SimpleNamespace(redact=str)), layout))


def test_a_volatile_table_is_a_gap_of_the_power_cut_unless_its_store_is_a_cache(monkeypatch):
    (gap,) = gaps_of(monkeypatch, lambda _: [UNLOGGED])
    assert (gap.what, "shop.orders" in gap.why, "log them" in gap.why) == ("durability:db", True, True)
    assert [gap.as_untested(only).blocks for only in ([], ["power-off"], ["pause"])] == [True, True, False]
    assert not gaps_of(monkeypatch, lambda _: [])
    assert not gaps_of(monkeypatch, lambda _: [UNLOGGED], with_store(Store("postgres", True, "/pg", {})))


def test_a_failure_to_look_is_a_gap(monkeypatch):
    def refuse(_):
        raise OSError("permission denied")

    (gap,) = gaps_of(monkeypatch, refuse)
    assert (gap.as_untested([]).blocks, "permission denied" in gap.why) == (True, True)


@pytest.mark.parametrize(
    ("experiment", "evidence"), [(CUT_POWER, seen(writes=Writes(100, 100, None))), (CRASH, seen(ERROR))]
)
def test_a_message_bus_may_lose_writes_and_routes_may_need_it(experiment, evidence):
    layout = with_store(Store("redis", False, "/data", {}, is_message_bus=True))
    assert audited(experiment, evidence, layout=layout).verdict == "passed"


def test_a_queue_that_ends_with_its_consumer_need_not_be_durable():
    options = dict.fromkeys(("durable", "exclusive", "auto_delete"), False)
    queues = [options | {"name": option, option: True} for option in options] + [options | {"name": "jobs"}]

    def rabbitmqctl(argv):
        rows = queues if "list_queues" in argv else [{"name": "/"}, {"name": "shop"}]
        return f"[warning] the locale is latin1\n{json.dumps(rows, indent=0)}\n"

    (transient,) = RabbitMQ().volatile_objects(rabbitmqctl)
    assert transient.names == ["jobs", "shop/jobs"]
