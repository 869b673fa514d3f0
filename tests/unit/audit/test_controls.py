"""What the controls cover, what counts as noticing a planted loss, and what is never blamed on a fault."""

import itertools
from dataclasses import replace

import pytest

from chaos.audit.controls import coverage, scope
from chaos.audit.judging.observation import Observation
from chaos.audit.model.layout import Layout, Service, Store, Traffic, Volume
from chaos.audit.planning.exploring import target_file_for
from chaos.audit.planning.gaps import of_volume
from chaos.audit.planning.series import RECREATE
from reports.audit.result import Control
from tests.helpers.applications.application import Application, Traits
from tests.helpers.applications.judging import MemoryRunner, audit, in_place
from tests.helpers.applications.world import MemoryStore, World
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


def test_a_cache_that_nothing_gets_past_is_a_gap():
    result = audit(World(Traits(cache="writing", cache_outlasts_restart=True, listing="")), only=["power-off"])
    assert (result.verdict, "such as a cache on disk" in result.headline) == ("invalid", True)
    assert not any(outcome.proof for outcome in result.experiments)


def test_a_failed_login_is_not_noticing(monkeypatch):
    world = World(Traits(login="lasts"))

    def lose_the_account(runner, places):
        world.application._is_signed_in = lambda headers: False

    monkeypatch.setattr(MemoryRunner, "_restore", lose_the_account)
    result = audit(world, only=["crash:db"])
    assert (result.verdict, "as when its login fails" in result.headline) == ("invalid", True)


def test_what_only_the_restart_loses_is_a_gap_and_no_finding_of_the_fault():
    world = World(Traits())
    world.restart_callers = lambda: world.store.rows.clear()
    result = audit(world, only=["crash:db"])
    assert (result.findings, [gap.id for gap in result.gaps()]) == ([], ["untested:caches"])


@pytest.fixture
def every_fifth_write(monkeypatch):
    """Has every fifth write stored in so many copies."""

    def store_as(copies):
        def insert(application, note, key):
            count = 1 if (len(application.confirmed) + 1) % 5 else copies
            keys = [MemoryStore.insert(application.store, note, key) for _ in range(count)]
            return keys[0] if keys else application._own_id()

        monkeypatch.setattr(Application, "_insert", insert)

    return store_as


@pytest.mark.parametrize(("copies", "finding"), [(0, "loss:without-fault"), (2, "duplicate:without-fault")])
def test_writes_that_go_wrong_without_a_fault_are_a_finding_of_their_own(every_fifth_write, copies, finding):
    every_fifth_write(copies)
    result = audit(World(Traits(cache="writing")))
    assert (result.exit_code, [found.id for found in result.findings]) == (1, [finding])
    assert audit(World(Traits()), accepted=[finding]).exit_code == 3


def test_a_game_day_does_not_blame_its_fault_for_a_write_that_was_missing_before(every_fifth_write):
    every_fifth_write(0)
    assert any("without any fault" in in_place(World(Traits(), seed)).sentence for seed in range(4))


def test_a_route_that_failed_before_the_fault_is_a_gap():
    result = audited(CRASH, seen(ERROR, ERROR, injected_s=6))
    assert (result.findings, [gap.id for gap in result.gaps()]) == ([], ["untested:before:crash:db"])


def test_an_empty_observation_is_no_evidence():
    result = audited(RECREATE, *[Observation(is_first=True)] * 3)
    assert (result.verdict, "nothing was observed" in result.headline) == ("invalid", True)


def test_an_experiment_states_its_claim_and_its_evidence():
    (outcome,) = audited(CRASH, seen(services_checked=3)).experiments
    assert outcome.claim == "the services come back and the routes recover"
    assert outcome.evidence_in_words == "3 containers, 15 requests"
