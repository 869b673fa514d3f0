"""From a journey's requests to its check, against an application that a test breaks."""

import re
import threading
from email.message import Message

import msgspec
import pytest

from blackstart.history import Model
from chaos import cli
from loadgen.journey.answers import Answer
from loadgen.journey.site import Failed
from loadgen.journey.visitor import ValueLog, writes_in
from reports.judges.checkers.workloads.runs import judge_run
from reports.judges.metrics import load_operations
from tests.helpers.servers.shop import API, FORMS, PASSWORD

LATEST = API.partition("read:")[0] + "read: {get: /api/latest}"


def test_a_load_on_a_sound_application_passes_cleans_up_and_stores_no_secret(begin, shop):
    day = begin()
    shop.store("somebody else's order")
    day.load_until(lambda: len(shop.orders) > 20)
    assert day.check() == ("ok", {})
    assert day.result.why.endswith("are there exactly once")
    assert list(shop.orders.values()) == ["somebody else's order"]
    routes = {operation.key for operation in load_operations(day.history().operations)}
    assert routes == {"POST /api/orders", "GET /api/orders/{id}"}
    stored = b"".join(path.read_bytes() for path in day.folder.rglob("*") if path.is_file())
    assert not any(secret.encode() in stored for secret in ("s3cret", *shop.sessions))


def test_a_round_robin_balancer_would_send_writes_to_each_replica(begin, shop):
    day = begin()
    day.driver.orders = msgspec.structs.replace(day.driver.orders, users=1)  # as if the application answered at once
    day.load_until(lambda: len(shop.orders) > 70)
    routes = [operation.key for operation in load_operations(day.history().operations)][:130]
    for replicas in (2, 3, 4):
        writes = [routes[replica::replicas].count("POST /api/orders") for replica in range(replicas)]
        assert min(writes) >= sum(writes) / replicas / 2


def test_a_loss_is_found_although_its_id_is_given_out_again_and_the_new_owner_is_not_deleted(begin, shop):
    day = begin()
    lost = day.write(3)
    del shop.orders[lost.details["id"]]
    assert shop.store("somebody else's order") == lost.details["id"]
    assert day.check() == ("failed", {"lost": 1})
    (finding,) = day.result.findings
    assert (finding["request"], finding["value"]) == ("POST /api/orders", lost.value)
    assert list(shop.orders.values()) == ["somebody else's order"]
    assert judge_run(day.history(), Model("exactly-once"))[1].findings[0]["anomaly"] == "lost"


def test_the_loss_of_everything_is_found(begin, shop):
    day = begin()
    day.write(3)
    shop.orders.clear()
    assert day.check() == ("failed", {"lost": 5})


@pytest.mark.parametrize(
    "paging",
    ["", ', query: {page: "{page}"}', ', query: {page: "{next}"}, next: {json: cursor}', ", next: {json: next}"],
)
def test_a_duplicate_is_found_on_any_page_also_of_a_write_without_an_answer(begin, shop, paging):
    day = begin(API.replace("items: results", f"items: results{paging}"))
    shop.store(day.write(5).value)
    shop.save = lambda note: shop.store(note) and shop.store(note) and None
    with pytest.raises(Failed, match="no 'id' to capture"):
        day.write()
    assert day.check() == ("failed", {"duplicated": 2})


def test_without_a_list_the_result_says_that_duplicates_are_untested(begin, shop):
    day = begin(FORMS)
    shop.store(day.write().value)
    assert day.check() == ("ok", {"not-listed": 3})
    assert "not checked for duplicates" in day.result.why


def test_a_list_that_shows_only_the_latest_loses_nothing_and_says_what_it_left_untested(begin):
    day = begin(API.replace("/api/orders, items: results", '/api/latest, items: "@"'))
    day.write(3)
    assert day.check() == ("ok", {"not-listed": 22})  # with those that have shown that it is cut off
    assert "no list has 22" in day.result.why


def test_a_read_that_shows_only_the_latest_proves_no_loss(begin, shop):
    day = begin(LATEST)
    day.write(3)
    shop.store("somebody else's order, which is the next to leave the page")
    day.write(2)
    assert day.check()[0] == "unknown"
    assert "shows only some of the values" in day.result.why


def test_a_read_that_shows_all_values_proves_one(begin, shop):
    day = begin(LATEST.replace("/api/latest", "/api/orders"))
    del shop.orders[day.write(5).details.get("id", 4)]
    result, counts = day.check()
    assert (result, counts["lost"]) == ("failed", 1)


@pytest.mark.parametrize(("within", "finished", "fate"), [(0, True, "read-late"), (0.2, False, "never-finished")])
def test_work_in_the_background(begin, shop, within, finished, fate):
    day = begin(FORMS.replace('li"}', f'li", within: {within}s}}'))
    day.write()
    shop.save = lambda note: 99
    waiting = day.write()
    if finished:
        shop.store(waiting.value)
    result, counts = day.check()
    assert (result, counts[fate], counts.get("lost")) == ("failed", 1, None)


def test_a_value_that_reaches_a_shared_page_only_during_the_final_reads_is_late(begin, shop):
    day = begin(LATEST.replace("/api/latest", "/api/orders"))
    shop.save = lambda note: 99
    late = day.write(read=False)
    reads = len(shop.requests)
    shop.after_request = lambda: len(shop.requests) == reads + 2 and shop.store(late.value)
    assert day.check()[1].get("read-late") == 1


@pytest.mark.long
def test_a_second_copy_is_awaited_for_as_long_as_the_work_may_take(begin, shop):
    day = begin(API.replace('orders/{id}"}\nlist', 'orders/{id}", within: 1500ms}\nlist'))
    threading.Timer(0.3, shop.store, [day.write().value]).start()
    assert day.check() == ("failed", {"duplicated": 1})


@pytest.mark.parametrize(
    ("items", "counts"),
    [('"@"', {"duplicated": 1}), ('"[results]"', {"not-listed": 4}), ("'results[].note'", {"duplicated": 1})],
)
def test_items_that_hold_several_writes_are_never_taken_for_one_copy(begin, shop, items, counts):
    day = begin(API.replace("items: results", f"items: {items}"))
    day.write()
    shop.store(day.write().value)
    assert day.check()[1] == counts


def test_equal_items_on_two_pages_are_untested(begin, shop):
    day = begin(API.replace("items: results", "items: 'results[].note'"))
    shop.store(day.write().value)
    day.write()
    assert day.check() == ("ok", {"not-listed": 1})


def test_a_proxy_that_finds_nothing_when_the_final_reads_begin_makes_no_write_late(begin, shop):
    day = begin()
    day.write(8)
    reads = len(shop.requests)

    def fail_for_a_while():
        shop.status = 404 if reads < len(shop.requests) < reads + 8 else 0

    shop.after_request = fail_for_a_while
    assert day.check() == ("ok", {})


def test_the_final_read_waits_for_work_that_still_has_time(begin, shop):
    day = begin(FORMS.replace('li"}', 'li", within: 1m}'))
    shop.save = lambda note: threading.Timer(0.4, shop.store, [note]).start()
    day.write()
    assert day.check()[0] == "ok"


@pytest.mark.parametrize("status", [404, 500, 429, 403])
def test_an_application_that_answers_every_read_alike_has_lost_nothing(begin, shop, status):
    day = begin()
    day.write(2)
    shop.status = status
    assert day.check()[0] == "unknown"


def test_a_proxy_that_finds_nothing_for_a_while_makes_no_write_late(begin, shop):
    day = begin()
    day.write()
    written = day.write(read=False)
    shop.status = 404
    day.read(written)
    shop.status = 0
    assert day.check() == ("ok", {})


@pytest.mark.parametrize("text", [API, FORMS])
def test_a_lost_session_is_replaced_and_no_write_is_sent_twice(begin, shop, text):
    day = begin(text)
    written = day.write()
    shop.sessions.clear()
    day.read(written)
    day.write()
    bodies = [body for method, _, _, body in shop.requests if method == "POST" and "note" in body]
    assert len(bodies) == len(set(bodies))
    assert day.check()[0] == "ok"


def test_all_readers_share_one_login_also_after_it_was_lost(begin, shop):
    day = begin()
    written = day.write()
    shop.sessions.clear()
    for _ in range(5):
        assert day.driver.visitor(ValueLog(None)).read(written)
    assert len(shop.sessions) == 1


def test_a_redirect_to_the_login_acknowledges_nothing(begin, shop):
    day = begin(
        FORMS.replace('  - {get: /new, capture: {fresh: {html: "input[name=csrf]"}}}\n', "").replace("fresh", "csrf")
    )
    day.write()
    shop.sessions.clear()
    day.write()
    assert [written.acknowledged_s is None for written in writes_in(day.history().operations)[-2:]] == [True, False]
    assert day.check()[0] == "ok"


def overwrite(shop, note):
    shop.orders[1] = note
    return 1


@pytest.mark.parametrize(
    ("text", "save", "why"),
    [
        (FORMS.replace(', items: "#orders li"', ""), None, "as an echo of its query"),
        (FORMS.replace('{value}}, items: "#orders li"', "x}"), lambda shop, note: 1, "does not show a value"),
        (FORMS.replace(", status: 303", ""), None, "if a redirect acknowledges it"),
        (FORMS.replace("${PASSWORD}", "wrong"), None, "asks for a login"),
        (
            FORMS.replace(", status: 303", ", status: 303, capture: {v: {cookie: saved}}").replace(
                '{value}}, items: "#orders li"', "{v}}"
            ),
            None,
            "as an echo",
        ),
        (
            LATEST.replace("latest", '"latest?{id}"').replace('/api/"', '"/api/'),
            lambda shop, note: shop.store(note) and 1,
            "is the same for each write",
        ),
        (API, overwrite, "a second write hides the first"),
        (API, lambda shop, note: shop.store(note) and shop.store(note), "stores one write 2 times"),
        (API, lambda shop, note: shop.store(f"New: {note}") and shop.store(note), "check its 'items'"),
        (API, lambda shop, note: threading.Timer(0.1, shop.store, [note]).start() or 1, "raise the read's 'within'"),
        (API.replace("json: id", "json: number"), None, "has no 'id' to capture"),
        (API.replace("items: results", "items: '#orders li'"), None, "does not fit the JSON"),
    ],
)
def test_a_journey_that_could_not_fail_or_not_pass_is_refused(begin, shop, text, save, why):
    if save:
        shop.save = lambda note: save(shop, note)
    assert why in begin(text).problem


def test_what_is_captured_stays_text(begin, shop):
    hostile = '../x?y#z "{value}" ${PASSWORD}'
    shop.save = lambda note: hostile
    begin(API.replace('read: {get: "/api/orders/{id}"}', 'read: {post: "/elsewhere/{id}", json: {id: "<{id}>"}}'))
    _, path, _, body = next(request for request in shop.requests if "elsewhere" in request[1])
    assert path == "/elsewhere/..%2Fx%3Fy%23z%20%22%7Bvalue%7D%22%20%24%7BPASSWORD%7D"
    assert msgspec.json.decode(body) == {"id": f"<{hostile}>"}


@pytest.mark.parametrize(("password", "code"), [(PASSWORD, 0), ("hunter2", 3)])
def test_try_names_the_system_shows_each_step_and_hides_the_password(
    shop, tmp_path, monkeypatch, capsys, password, code
):
    monkeypatch.setenv("PASSWORD", password)
    (tmp_path / "shop.yaml").write_text(API)
    assert cli.run(["journey", "--try", str(tmp_path / "shop.yaml")]) == 2
    assert not shop.requests
    assert cli.run(["journey", "--try", str(tmp_path / "shop.yaml"), "--url", shop.url]) == code
    said = "".join(capsys.readouterr())
    assert f"This writes twice to {shop.url}" in said
    assert ("POST /api/orders -> 201, for id" if code == 0 else "POST /api/session -> 401") in said
    assert password not in said
    assert not shop.orders


@pytest.mark.parametrize(
    ("pager", "following"),
    [
        ("<a rel='nofollow next' href=?p=2>2</a>", "?p=2"),
        ("<ul class=pagination><li class=active><a href=#>1</a><li><a href=?p=2>2</a></ul>", "?p=2"),
        ("<a href=?p=9>»</a> <a href=?p=2><span>Next</span> <svg></svg></a>", "?p=2"),
        ("<a href='javascript:void(0)'>&gt;</a> <a href=/plans>Next steps</a>", None),
    ],
)
def test_the_usual_links_to_a_next_page(pager, following):
    assert Answer("", 200, Message(), pager).next_page() == following


LOOKED_UP = """
headers: {Authorization: "Bearer {token}"}
login: {post: /api/session, json: {password: "${PASSWORD}"}, capture: {token: {json: token}}}
write:
  - {post: /api/orders, json: {note: "{value}"}}
  - {get: /api/all, capture: {id: {pattern: '"id": (\\d+), "note": "{value}'}}}
read: {get: "/api/orders/{id}"}
"""


def write_that_is_not_found(day, shop):
    """The application says that it has saved it, and has not. Returns its value."""
    swallowed = []
    shop.save = swallowed.append
    with pytest.raises(Failed, match="no 'id' to capture"):
        day.write()
    shop.save = shop.store
    return swallowed[0]


def test_a_write_that_is_confirmed_and_dropped_is_lost_although_it_never_had_an_id(begin, shop):
    day = begin(LOOKED_UP)
    value = write_that_is_not_found(day, shop)
    day.write()
    assert day.check()[0] == "failed"
    assert [(finding["fate"], finding["value"]) for finding in day.result.findings] == [("lost", value)]


def test_an_id_that_could_not_be_looked_up_at_once_is_looked_up_at_the_end(begin, shop):
    day = begin(LOOKED_UP)
    shop.store(write_that_is_not_found(day, shop))
    assert (day.check()[0], day.result.looked_at) == ("ok", 3)


def test_the_id_of_the_newest_row_is_not_taken_for_that_of_an_earlier_write(begin, shop):
    day = begin(re.sub(r"pattern: '.*'", 'json: "[-1].id"', LOOKED_UP))
    shop.save = lambda note: setattr(shop, "status", 503) or shop.store(note)
    with pytest.raises(Failed, match="GET /api/all: HTTP 503"):
        day.write()
    shop.save, shop.status = shop.store, 0
    day.write()
    assert day.check()[0] == "unknown"


def test_a_page_that_gives_the_ids_of_only_the_latest_proves_no_loss(begin, shop):
    day = begin(LOOKED_UP.replace("/api/all", "/api/latest"))
    shop.store(write_that_is_not_found(day, shop))
    day.write(4)
    assert day.check()[0] == "unknown"
    assert "its id could not be looked up" in day.result.why


def test_a_form_that_redirects_back_to_itself_has_acknowledged_nothing(begin, shop):
    day = begin(FORMS)
    shop.save = lambda note: False
    with pytest.raises(Failed, match=r"POST /new: HTTP 303 to another page than /orders/\*"):
        day.write()
    assert (day.check()[0], day.result.looked_at) == ("ok", 2)


@pytest.fixture
def exact_order(monkeypatch):
    monkeypatch.setattr("loadgen.journey.list_gaps.SAME_TIME_S", 0.0)


def test_a_loss_behind_a_cache_is_found_by_the_list_that_shows_older_and_newer_writes(begin, shop, exact_order):
    day = begin()
    lost = day.write()
    day.write()
    shop.cache = dict(shop.orders)
    del shop.orders[lost.details["id"]]
    assert day.check() == ("failed", {"lost": 1})
    assert [finding["value"] for finding in day.result.findings] == [lost.value]


def test_a_list_that_shows_only_some_writes_in_between_neither_passes_nor_fails(begin, exact_order):
    day = begin(API.replace("/api/orders, items: results", '/api/odd, items: "@"'))
    day.write(4)
    assert day.check()[0] == "unknown"
    assert "between others that it has" in day.result.why


def test_a_write_that_the_list_shows_but_cannot_count_is_not_lacking(begin, shop, exact_order):
    day = begin(API.replace("items: results", "items: 'results[].note'"))
    shop.store(day.write().value)
    day.write()
    assert day.check() == ("ok", {"not-listed": 1})


@pytest.mark.parametrize("has_one_session", [False, True])
def test_writers_share_the_readers_session_only_if_a_login_ends_the_others(begin, shop, has_one_session):
    shop.has_one_session = has_one_session
    day = begin()
    logins = shop.logins
    day.load_until(lambda: len(shop.orders) > 30)
    assert (shop.logins == logins) == has_one_session
    assert {operation.outcome for operation in load_operations(day.history().operations)} == {"ok"}
    del shop.orders[5]
    assert day.check() == ("failed", {"lost": 1})


def test_pages_that_need_a_login_get_the_journeys(begin, shop):
    day = begin(signed_in=["/api/all?key=x"])
    shop.sessions.clear()
    day.load_until(lambda: sum(path == "/api/all?key=x" for _, path, *_ in shop.requests) > 5)
    requests = [operation for operation in load_operations(day.history().operations) if operation.key == "GET /api/all"]
    assert {operation.outcome for operation in requests} == {"ok"}


def test_a_step_of_the_setup_can_come_after_a_login(begin, shop):
    day = begin(API + "setup: {post: /api/orders, json: {note: project}, signed-in: true}")
    assert (day.problem, shop.orders[1]) == ("", "project")


def test_an_item_that_the_list_shows_but_its_read_does_not_is_lost(begin, shop):
    day = begin()
    shop.cache[day.write(3).details["id"]] = "an empty attachment"
    assert day.check() == ("failed", {"lost": 1})
