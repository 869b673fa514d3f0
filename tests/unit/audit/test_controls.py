"""What the controls cover, what counts as noticing a planted loss, and what is never blamed on a fault."""

import itertools
from dataclasses import replace

import pytest

from chaos.audit.controls import coverage, scope
from chaos.audit.judging.observation import Observation, Services
from chaos.audit.model.layout import Layout, Service, Store, Traffic, Volume
from chaos.audit.planning.exploring import target_file_for
from chaos.audit.planning.gaps import of_volume
from chaos.audit.planning.series import RECREATE
from reports.judges.audit import Control
from tests.helpers.in_process.audits import CRASH, ERROR, audited, seen

POSTGRES = Service(store=Store("postgres", False, "/pg", {}))
QUEUE = Store("rabbitmq", False, "/mq", {}, is_queue=True)
LINKS = "proxy>web web>db web>cache web>queue worker>queue worker>cache standby>db backup>db"
SHOP = Layout(
    {
        "proxy": Service(volumes=(Volume("/var/log", has_data=False),)),
        "web": Service(volumes=(Volume("/uploads"), Volume("/index"))),
        "worker": Service(),
        "backup": Service(),
        "db": replace(POSTGRES, volumes=(Volume("/wal"),)),
        "standby": POSTGRES,
        "cache": Service(store=Store("redis", True, "/data", {})),
        "queue": Service(store=QUEUE),
    },
    Traffic({80: ("proxy", 80)}, host="http://localhost", journeys={"orders": ""}),
    {tuple(link.split(">")): 1.0 for link in LINKS.split()},
)
NOTICED = Control(volumes=[("db", "/pg")], noticed_by=["orders"])


def test_a_store_goes_back_with_its_replicas_and_each_other_volume_alone():
    store = [("db", "/pg"), ("db", "/wal"), ("standby", "/pg")]
    assert scope.volume_groups(SHOP) == [store, [("queue", "/mq")], [("web", "/uploads")], [("web", "/index")]]


def test_callers_restart_after_what_they_call_and_stores_never():
    assert scope.callers_and_caches(SHOP, ()) == [["cache"], ["web", "worker"], ["proxy"]]


def blocking(controls, layout=SHOP, known=()):
    gaps = itertools.chain(*coverage.replace_gaps(known, controls, layout))
    return {gap.what: gap.why for gap in gaps if gap.as_untested(()).blocks}


def test_a_journey_closes_only_the_gap_of_the_volume_whose_loss_it_has_noticed():
    known = [of_volume("web", path, is_optional=False) for path in ("/uploads", "/index")]
    controls = [Control(volumes=[("web", "/index")], noticed_by=["orders"]), Control(volumes=[("web", "/uploads")])]
    ((label, why),) = blocking(controls, known=known).items()
    assert (label, "their reads come from web:/index" in why) == ("volume:web:/uploads", True)


@pytest.mark.excuse("drained-queue")
@pytest.mark.parametrize(
    ("store", "others", "gaps"),
    [
        (QUEUE, [NOTICED], []),
        (QUEUE, [], ["control:orders"]),
        (replace(QUEUE, settings=None), [NOTICED], ["writes:queue"]),
        (replace(QUEUE, is_queue=False), [NOTICED], ["control:queue"]),
    ],
)
def test_only_a_queue_that_a_client_tests_needs_no_journey(store, others, gaps):
    layout = replace(SHOP, services=SHOP.services | {"queue": Service(store=store)})
    assert list(blocking([*others, Control(volumes=[("queue", "/mq")])], layout)) == gaps


def test_a_search_plays_the_journey_also_if_its_store_has_a_client():
    assert "journey:" in target_file_for(replace(SHOP, journeys_data={("db", "/pg")}), 10)


def test_a_route_that_failed_before_the_fault_is_a_gap():
    result = audited(CRASH, seen(ERROR, ERROR, injected_s=6))
    assert (result.findings, [gap.id for gap in result.gaps()]) == ([], ["untested:before:crash:db"])


def test_an_empty_observation_is_no_evidence():
    result = audited(RECREATE, *[Observation(is_first=True)] * 3)
    assert (result.verdict, "nothing was observed" in result.headline) == ("invalid", True)


def test_an_experiment_states_its_claim_and_its_evidence():
    (outcome,) = audited(CRASH, seen(services=Services(checked=3))).experiments
    assert outcome.claim == "the services come back and the routes recover"
    assert outcome.evidence_in_words == "3 containers, 72 requests"
