"""What an audit excuses, and the nearest case that it must not."""

from dataclasses import replace

import pytest

from blackstart.claims import Stop
from chaos.audit.auditing.scheduler import Turns
from chaos.audit.data.files import File
from chaos.audit.judging.excuses import ruling_on_hits
from chaos.audit.judging.observation import Observation, Services, Stored
from chaos.audit.model.layout import Service, Store
from chaos.audit.model.purposes import purpose_of
from chaos.audit.planning import gaps
from chaos.audit.planning.series import RECREATE, Experiment
from loadgen.clients import SHIPPED
from loadgen.clients.base import Persistence, Usage
from reports.judges.audit import Writes
from reports.judges.harm.baseline import Request
from reports.render.audit import render
from reports.render.audit.notes import notes
from tests.helpers.in_process.audits import (
    BUSY,
    BUSY_EARLIER,
    CRASH,
    CROWDED,
    CUT_POWER,
    DEAD,
    ERROR,
    HANG,
    LAYOUT,
    OK,
    PAUSE,
    QUIET,
    SLOW,
    SLOW_CHECK,
    UNHEALTHY,
    audit_of,
    audited,
    back_at,
    baseline_of,
    down,
    seen,
)


def outcome(result):
    """The verdict, the ids of the findings, and the excuses that were used."""
    excuses = {use.excuse for claim in result.claims for use in claim.excused}
    return result.verdict, [finding.id for finding in result.findings], excuses


def behind_a_cache(*cached_s, timeout_s=None):
    """Plays in which calls reach the paused store only once a cache has expired: after each of ``cached_s`` in turn."""
    expiries = list(cached_s)

    def play(experiment, *_):
        healing_s = 12 + experiment.longer_s
        expired_s = expiries.pop(0) if expiries[1:] else expiries[0]
        requests = []
        for sent_s in range(int(healing_s) + 12):
            wait_s = healing_s + 0.02 - sent_s if expired_s <= sent_s < healing_s else 0.01
            limit_s = timeout_s or 10
            requests.append(Request(sent_s, min(wait_s, limit_s), "timed out" if wait_s > limit_s else None))
        return Observation("run", healing_s=healing_s, ended_s=healing_s + 12, requests={"GET /": requests})

    return play


@pytest.mark.parametrize("cached_s", [0, 3, 9, 10])
def test_a_hang_behind_a_cache_is_found_with_a_longer_fault(cached_s):
    assert outcome(audit_of(PAUSE, behind_a_cache(cached_s))) == ("failed", ["hang:db"], set())


@pytest.mark.excuse("late-timeout")
def test_a_released_request_is_cleared_only_by_a_timeout_that_was_seen():
    assert outcome(audit_of(PAUSE, behind_a_cache(9, timeout_s=5))) == ("passed", [], {"late-timeout"})
    assert outcome(audit_of(PAUSE, behind_a_cache(9, 99))) == ("invalid", [], set())


@pytest.mark.excuse("queueing")
def test_a_hang_is_taken_for_a_queue_only_behind_requests_that_are_answered():
    queue = seen(HANG)
    queue.requests["GET /"][:2] = [Request(0, 4, "timed out"), Request(1, 7, "timed out")]
    assert outcome(audited(PAUSE, queue)) == ("invalid", [], {"queueing"})
    one_timeout = seen(HANG, first=(2.0, "timed out"))
    assert outcome(audited(PAUSE, one_timeout, one_timeout)) == ("failed", ["hang:db"], set())


@pytest.mark.excuse("entry-service")
def test_only_the_service_that_requests_are_sent_to_may_make_them_hang():
    assert outcome(audited(Experiment("pause", "client"), seen(HANG))) == ("passed", [], {"entry-service"})
    cut_off = Experiment("cut", "client", caller="db")
    assert outcome(audited(cut_off, seen(HANG), seen(HANG))) == ("failed", ["hang:client"], set())


WITH_CHECKOUT = replace(LAYOUT, baseline=baseline_of("GET /", "POST /checkout"))


def with_checkout(*requests):
    evidence = seen(ERROR)
    evidence.requests["POST /checkout"] = [Request(sent_s, 0.01, error) for sent_s, error in requests]
    return evidence


def failing(count, error=ERROR, host=QUIET):
    """After a crash, so many of every 50 requests fail for good."""
    evidence = seen(ERROR, None, host=host)
    results = [error if number * count % 50 < count else OK for number in range(600)]
    evidence.requests["GET /"] += [Request(12 + number / 10, *result) for number, result in enumerate(results)]
    return evidence


@pytest.mark.excuse("rare-errors")
def test_lasting_errors_within_the_limits_are_untested_unless_a_replay_lacks_them():
    assert outcome(audited(CRASH, failing(5), seen())) == ("passed", [], {"rare-errors"})
    assert outcome(audited(CRASH, failing(5), failing(5))) == ("invalid", [], {"rare-errors"})
    assert outcome(audited(CRASH, failing(6))) == ("failed", ["recovery:db"], set())


@pytest.mark.excuse("rare-errors")
@pytest.mark.parametrize(
    ("failures", "plays", "expected"),
    [(12, 1, ("passed", [], {"rare-errors"})), (13, 2, ("failed", ["cache:redis"], set()))],
)
def test_a_tenth_of_the_requests_may_fail_without_a_cache(failures, plays, expected):
    evidence = seen(None)
    evidence.requests["GET /"][:0] = [Request(at / 10, *(ERROR if at < failures else OK)) for at in range(120)]
    assert outcome(audited(Experiment("crash", "redis"), *[evidence] * plays)) == expected


def test_one_error_in_many_is_no_harm_unless_nothing_follows_it():
    often = [(69 + number / 10, None) for number in range(20)]
    followed = with_checkout(*often, (71.5, "HTTP 500"), (71.6, None))
    assert outcome(audited(CRASH, followed, layout=WITH_CHECKOUT)) == ("passed", [], set())
    last = with_checkout(*often, (71.5, "HTTP 500"))
    assert outcome(audited(CRASH, last, last, layout=WITH_CHECKOUT)) == ("invalid", [], set())


def test_a_rare_route_that_only_fails_never_passes():
    once = with_checkout((3, "HTTP 500"), (30, "HTTP 500"))
    assert outcome(audited(CRASH, once, once, layout=WITH_CHECKOUT)) == ("invalid", [], set())
    thrice = with_checkout(*[(sent_s, "HTTP 500") for sent_s in (3, 40, 53, 66)])
    assert outcome(audited(CRASH, thrice, layout=WITH_CHECKOUT)) == ("failed", ["recovery:db"], set())


def test_a_route_that_failed_and_was_never_asked_again_is_untested():
    plays = [with_checkout((3, "HTTP 500"))] * 2
    result = audited(CRASH, *plays, layout=WITH_CHECKOUT)
    assert (result.verdict, "[untested:recovery:db]" in result.headline) == ("invalid", True)
    accepted = audited(CRASH, *plays, layout=WITH_CHECKOUT, accepted=["untested:recovery:db"])
    assert (accepted.verdict, "accepted: untested:recovery:db" in accepted.headline) == ("passed", True)
    assert dict(notes(accepted))["Not tested"][-1].endswith("[untested:recovery:db, accepted]")


@pytest.mark.excuse("seen-once")
def test_a_service_that_stays_dead_once_is_a_finding_but_a_hang_is_untested():
    assert outcome(audited(PAUSE, seen(HANG), seen(), seen())) == ("invalid", [], {"seen-once"})
    dead = seen(ERROR, ERROR, services=down(client=DEAD))
    assert outcome(audited(CRASH, dead)) == ("failed", ["down:client:after:db"], set())


@pytest.mark.excuse("slow-recovery")
def test_a_short_wait_is_explained_only_by_a_recovery_that_is_as_slow():
    early = replace(seen(ERROR, ERROR), ended_s=27)
    slowly, at_once = seen(ERROR, services=back_at(40)), seen(ERROR)
    assert outcome(audited(CRASH, early, slowly)) == ("passed", [], {"slow-recovery"})
    assert outcome(audited(CRASH, early, at_once, at_once)) == ("invalid", [], set())
    assert outcome(audited(CRASH, seen(ERROR, ERROR))) == ("failed", ["recovery:db"], set())


@pytest.mark.excuse("busy-host")
def test_a_busy_host_excuses_slowness_but_no_errors():
    assert outcome(audited(CRASH, seen(after=SLOW, host=BUSY), seen())) == ("passed", [], {"busy-host"})
    assert outcome(audited(CRASH, seen(after=ERROR, host=BUSY))) == ("failed", ["recovery:db"], set())


@pytest.mark.excuse("slow-check")
def test_a_slow_health_check_is_excused_only_on_a_busy_host_and_beside_requests_that_succeed():
    def after_a_crash(trouble=SLOW_CHECK, host=BUSY, after=OK):
        return seen(ERROR, after, services=down(db=trouble), host=host)

    for host in (BUSY, BUSY_EARLIER, CROWDED):
        assert outcome(audited(CRASH, after_a_crash(host=host))) == ("passed", [], {"slow-check"})
    assert outcome(audited(CRASH, after_a_crash(host=QUIET))) == ("failed", ["down:db"], set())
    assert outcome(audited(CRASH, after_a_crash(UNHEALTHY))) == ("failed", ["down:db"], set())
    assert outcome(audited(CRASH, after_a_crash(after=ERROR)))[:2] == ("failed", ["recovery:db"])
    unreached = replace(LAYOUT, links={("client", "db"): 0.0})
    assert outcome(audited(CRASH, *[after_a_crash()] * 2, layout=unreached)) == ("invalid", [], {"busy-host"})


def with_timeouts_at_the_end(timeouts, *, host):
    evidence = seen(host=host)
    evidence.requests["GET /"] += [Request(71, 0.01, None)] * 12 + [Request(71, *HANG)] * timeouts
    return evidence


@pytest.mark.parametrize("host", [QUIET, BUSY])
def test_one_timeout_among_prompt_answers_is_no_slowness(host):
    evidence = with_timeouts_at_the_end(1, host=host)
    assert outcome(audited(CRASH, evidence)) == ("passed", [], set())


def test_more_timeouts_pass_on_no_host():
    for host in (QUIET, BUSY):
        assert audited(CRASH, *[with_timeouts_at_the_end(3, host=host)] * 2).verdict == "invalid"
    assert audited(CRASH, with_timeouts_at_the_end(4, host=QUIET)).verdict == "failed"
    assert audited(CRASH, *[with_timeouts_at_the_end(4, host=BUSY)] * 2).verdict == "invalid"


def test_a_copy_that_broke_between_two_experiments_is_not_replaced_in_silence():
    broken = seen(trouble="there was no steady state to begin with")
    assert audited(PAUSE, broken, broken, seen()).verdict == "invalid"


def test_a_pass_above_lost_writes_says_so_in_its_first_sentence_and_in_the_report():
    result = audited(CUT_POWER._replace(service="redis"), seen(writes=Writes(486, 301, None)))
    lost = "when redis loses power, 301 of 486 acknowledged writes are lost"
    assert result.headline.endswith(f"nothing was found; excused: cache ({lost}).")
    assert dict(render.notes(result))["Excused"] == [f"{lost} [cache]"]


def test_an_interruption_keeps_what_was_seen():
    plays = [seen(HANG, services=down(db=DEAD))]

    def play(*_):
        if not plays:
            raise KeyboardInterrupt
        return plays.pop()

    result = audit_of(PAUSE, play, stop=Stop("interrupted", "a person stopped it"))
    assert outcome(result) == ("failed", ["down:db"], {"seen-once"})


DEFAULTS = Persistence(directory="/data", unsafe=("appendonly=no",))
EVICTING = DEFAULTS._replace(evicts=True)


@pytest.mark.excuse("cache")
@pytest.mark.parametrize(
    ("name", "label", "persistence", "usage", "is_cache"),
    [
        ("redis", "", DEFAULTS, Usage(expiring_keys=3), False),
        ("redis", "", EVICTING, Usage(lasting_keys=3), True),
        ("page-cache", "", DEFAULTS, Usage(lasting_keys=3), True),
        ("redis", "true", DEFAULTS, Usage(queue_commands=("BRPOP",)), True),
        ("redis", "", DEFAULTS, Usage(), False),
        ("redis", "", DEFAULTS, Usage(expiring_keys=3, lasting_keys=1), False),
        ("redis", "", DEFAULTS, Usage(expiring_keys=3, has_sessions=True), False),
        ("redis", "", Persistence(directory="/data"), Usage(expiring_keys=3), False),
        ("cache", "", EVICTING, Usage(queue_commands=("BRPOP",), expiring_keys=3), False),
        ("cache", "", DEFAULTS, Usage(structure_commands=("ZADD",), lasting_keys=1), False),
        ("cache", "false", EVICTING, Usage(expiring_keys=3), False),
    ],
)
def test_redis_is_a_cache_only_if_its_use_shows_that(name, label, persistence, usage, is_cache):
    assert purpose_of(name, label, SHIPPED["redis"], persistence, usage).is_cache == is_cache


def test_what_a_redis_with_only_expiring_keys_loses_is_a_gap_until_it_is_labelled():
    assert purpose_of("redis", "", SHIPPED["redis"], DEFAULTS, Usage(expiring_keys=1)).is_in_doubt
    store = Store("redis", False, "/data", {}, persistence=DEFAULTS, may_be_a_cache=True)
    layout = replace(LAYOUT, services=LAYOUT.services | {"redis": Service(store=store)})
    for experiment, evidence, label in (
        (CUT_POWER._replace(service="redis"), seen(writes=Writes(100, 9, None)), "untested:loss:redis"),
        (
            RECREATE,
            Observation(services=Services(checked=3), stored=Stored(vanished={"redis": "a value is gone"})),
            "untested:ephemeral:redis",
        ),
    ):
        result = audited(experiment, evidence, layout=layout)
        assert (result.verdict, [gap.id for gap in result.gaps()]) == ("invalid", [label])
        assert "label it blackstart.cache" in result.headline


@pytest.fixture
def shared():
    turns = Turns()
    turns.are_shared = True
    return turns


@pytest.mark.excuse("side-by-side")
def test_other_copies_excuse_only_what_does_not_recur_alone_and_never_lost_data(shared):
    slow, stuck = seen(after=SLOW), seen(ERROR, ERROR, host=CROWDED)
    assert outcome(audited(CRASH, slow, seen(), turns=shared)) == ("passed", [], {"side-by-side"})
    assert outcome(audited(CRASH, slow, slow, turns=shared)) == ("failed", ["overload:db"], set())
    assert outcome(audited(CRASH, stuck, seen(), turns=shared)) == ("invalid", [], {"side-by-side"})
    exited = replace(stuck, services=Services(down={"db": DEAD}, is_final=True))
    assert outcome(audited(CRASH, exited, turns=shared)) == ("failed", ["down:db"], set())
    assert outcome(audited(CRASH, stuck, stuck, turns=shared)) == ("failed", ["recovery:db"], set())
    assert outcome(audited(CRASH, replace(stuck, host=QUIET), turns=shared)) == ("failed", ["recovery:db"], set())
    with_room_again = replace(stuck, host=CROWDED._replace(crowded_at_the_end=False))
    assert outcome(audited(CRASH, with_room_again, turns=shared)) == ("failed", ["recovery:db"], set())
    lost = seen(writes=Writes(9, 1, None), host=CROWDED)
    assert outcome(audited(CUT_POWER, lost, turns=shared)) == ("failed", ["loss:db"], set())


def test_what_a_repetition_shows_once_the_other_copies_go_on_is_tried_without_them(shared):
    slow_to_start = seen(host=CROWDED, services=Services(down={"db": DEAD}))
    assert outcome(audited(CRASH, seen(after=SLOW), slow_to_start, seen(), turns=shared))[1] == []


def test_after_the_budget_nothing_is_played_again_and_what_is_open_keeps_the_audit_from_passing():
    over = Turns(deadline=0)
    assert audited(PAUSE, seen(HANG), turns=over).verdict == "invalid"
    assert audited(PAUSE, seen(trouble="the fault is not-confirmed"), turns=over).verdict == "invalid"
    over.are_shared = True
    assert audited(CRASH, seen(after=SLOW), turns=over).verdict == "invalid"


@pytest.mark.excuse("rate-limit")
@pytest.mark.parametrize("error", ["HTTP 429", "login: POST /login: HTTP 200 instead of 302"])
def test_a_refusal_is_the_audits_own_doing_unless_a_new_copy_shows_it_too(error):
    refused = seen(ERROR, (0.01, error))
    assert outcome(audited(CRASH, refused, seen())) == ("passed", [], {"rate-limit"})
    assert outcome(audited(CRASH, refused, replace(refused, is_first=True)))[:2] == ("failed", ["recovery:db"])
    on_a_clone = replace(refused, is_first=True, is_on_a_clone=True)
    assert outcome(audited(CRASH, on_a_clone, seen())) == ("passed", [], {"rate-limit"})
    broken = seen(ERROR, (0.01, "login: POST /login: HTTP 500"))
    assert outcome(audited(CRASH, broken)) == ("failed", ["recovery:db"], set())


@pytest.mark.excuse("disposable-files")
def test_a_database_is_data_even_in_a_temporary_directory():
    disposable = ["/app/logs/today", "/app/server.log.1", "/tmp/upload", "/run/app.pid", "/app/static/a.css"]
    assert not any(File(path, "", 1, is_sqlite=False).is_data for path in disposable)
    assert all(
        File(path, "", 1, is_sqlite=False).is_data for path in ("/app/catalog/a.json", "/app/static/uploads/a.jpg")
    )
    assert [File(path, "", 1, is_sqlite=True).is_data for path in ("/tmp/app.db", "/app/cache.db")] == [True, False]


@pytest.mark.parametrize(("was_idle", "excuses"), [(False, set()), (True, {"idle-targets"})])
def test_a_fault_that_hit_nothing_is_a_reservation(was_idle, excuses):
    assert outcome(audit_of(PAUSE, lambda *_: seen(was_idle=was_idle))) == ("passed", [], excuses)


def test_one_play_with_a_hit_lifts_that_reservation():
    assert ruling_on_hits([seen(was_idle=True), seen()]).excuse is None


@pytest.mark.excuse("pooler")
@pytest.mark.parametrize(("data", "calls", "blocks"), [("", "db", False), ("/pool", "db", True), ("", "client", True)])
def test_a_store_is_untested_unless_it_only_passes_requests_on(data, calls, blocks):
    store = Store("postgres", False, data)
    layout = replace(LAYOUT, services=LAYOUT.services | {"pool": Service(store=store)}, links={("pool", calls): 1.0})
    assert gaps.of_writes("pool", store, is_pooler=layout.is_pooler("pool")).as_untested(()).blocks == blocks


@pytest.mark.excuse("finished-job")
def test_a_service_that_publishes_a_port_is_no_job():
    assert not gaps.of_exited("migrate", publishes=False).as_untested(()).blocks
    assert gaps.of_exited("web", publishes=True).as_untested(()).blocks


@pytest.mark.excuse("finished-job")
def test_a_worker_that_crashes_with_the_exit_code_0_is_no_job():
    assert not gaps.of_exited("migrate", "applied 0003_error_log\n", publishes=False).as_untested(()).blocks
    output = 'Traceback (most recent call last):\n  File "worker.py", line 1\nImportError: no module\n'
    crashed = gaps.of_exited("worker", output, publishes=False).as_untested(())
    assert crashed.blocks
    assert crashed.why.endswith("seems to have crashed: ImportError: no module")


def test_a_store_that_the_load_does_not_reach_is_untested_unless_the_user_left_it_out():
    idle = replace(LAYOUT, links={("client", "db"): 0.0, ("client", "redis"): 5.0})
    (undeclared,) = gaps.of_load(idle, [])
    (declared,) = gaps.of_load(idle, [("client", "db")])
    assert [gap.as_untested(()).id for gap in (undeclared, declared)] == ["untested:load:db", "untested:link:client:db"]
    assert [declared.as_untested(only).blocks for only in ([], ["pause:db"], ["pause:redis"])] == [True, True, False]
    assert list(gaps.of_load(LAYOUT, [("client", "db")])) == []
