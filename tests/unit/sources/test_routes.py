"""Paths become few routes, which name no customer."""

from __future__ import annotations

import random
import string
import tracemalloc
from itertools import product

import pytest

from canaries.sources.routes import (
    KEPT_FOR_FAILING,
    LENGTH_MAX,
    OTHER_ROUTES,
    RECOVERED_S,
    ROUTES_MAX,
    UNUSED_S,
    WORDS_MAX,
    Routes,
)

WORDS = ["".join(letters) for letters in product("ghkmnp", repeat=4)]
IDS = """7 123456 3f2a9c deadbeef 550e8400-e29b-41d4-a716-446655440000 01ARZ3NDEKTSV4RRFFQ69G5FAV 2027-01-04
    ann@example.org ann%40example.org 192.0.2.7 2001:db8::1 fe::a app.3f2a9c.js app.af2ebc.js red-shoes-7 order_12
    dQw4w9WgXcQ cus_NffrFeUfNV2Hib XkQpZrTTmWvLLaBn +4915112345 ~ann caf\xe9 a\x1bb""".split()  # noqa: SIM905
NOT_IDS = """v1 v1.2 v2beta1 oauth2 s3 ec2 i18n 2fa base64 feed index.html .well-known sign-in mp3
    getCustomerAccountDetails internationalization""".split()  # noqa: SIM905


def route(routes: Routes, path: str, now_s: float = 0, *, exists: bool = True, failing: bool = False) -> str:
    return routes.of_path(path, exists=exists, now_s=now_s, failing=failing)


def full() -> Routes:
    routes = Routes()
    for first, second in product(WORDS[:20], repeat=2):
        route(routes, f"/{first}/{second}")
    return routes


@pytest.mark.parametrize("segment", IDS)
def test_ids_are_replaced(segment: str) -> None:
    assert route(Routes(), f"/a/{segment}/b") == "/a/{id}/b"


@pytest.mark.parametrize("segment", NOT_IDS)
def test_words_stay(segment: str) -> None:
    assert route(Routes(), f"/a/{segment}/b") == f"/a/{segment}/b"


@pytest.mark.parametrize(
    ("target", "expected"),
    [
        ("/", "/"),
        ("/cart/?user=ann/b", "/cart/"),
        ("/cart#ann", "/cart"),
        ("/cart;jsessionid=ann", "/cart"),
        ("http://ann:secret@192.0.2.7/cart?a", "/cart"),
        ("https://example.org?ann", "/"),
        ("example.org:443", OTHER_ROUTES),
        ("*", OTHER_ROUTES),
        ("", OTHER_ROUTES),
        ("/a" * 500, "/a" * 8 + "/*"),
    ],
)
def test_only_the_path_of_a_target_counts(target: str, expected: str) -> None:
    assert route(Routes(), target) == expected


def test_the_first_pattern_that_fits_names_the_route_even_without_room() -> None:
    routes = Routes(["/users/me", "/users/{name}", "/blog/*", "/a.b"])
    paths = ["/users/me", "/users/ann/?a", "/users/ann/cart", "/blog/a/b", "/blogs", "/axb"]
    named = [route(routes, path, exists=False) for path in paths]
    assert named == ["/users/me", "/users/{name}", OTHER_ROUTES, "/blog/*", OTHER_ROUTES, OTHER_ROUTES]


def test_a_position_with_many_words_is_folded_and_gives_their_room_back() -> None:
    routes = Routes()
    for first in WORDS[:20]:
        named = [route(routes, f"/{first}/{name}/cart") for name in WORDS[:50]]
        assert set(named[WORDS_MAX:]) == {f"/{first}/{{id}}/cart"}
        assert {routes.renamed(name, now_s=0) for name in named} == {f"/{first}/{{id}}/cart"}


def test_a_site_that_answers_every_scanner_keeps_its_routes_and_learns_new_ones_the_next_day() -> None:
    routes = Routes()
    for path in ["/cart"] * 3 + [f"/{word}" for word in WORDS]:
        route(routes, path)
    assert [route(routes, "/cart"), route(routes, "/new")] == ["/cart", "/{id}"]
    assert route(routes, "/new", UNUSED_S) == "/new"


def test_paths_that_do_not_exist_take_no_room_and_fold_nothing() -> None:
    routes = Routes()
    route(routes, "/users/7")
    assert {route(routes, f"/users/{word}", exists=False) for word in WORDS} == {OTHER_ROUTES}
    assert route(routes, "/users/8", exists=False) == "/users/{id}"
    assert route(routes, "/users/me") == "/users/me"


def test_a_failing_route_gets_room_among_too_many_healthy_ones_until_it_has_recovered() -> None:
    routes = full()
    assert route(routes, "/pay") == OTHER_ROUTES
    assert route(routes, "/pay", failing=True) == "/pay"
    assert route(routes, "/pay", RECOVERED_S / 2) == "/pay"
    assert route(routes, "/pay", RECOVERED_S) == OTHER_ROUTES


def test_routes_that_are_unused_for_a_day_give_their_room_back() -> None:
    routes = full()
    assert route(routes, "/pay", UNUSED_S / 2) == OTHER_ROUTES
    assert route(routes, "/pay", UNUSED_S) == "/pay"


def test_templates_keep_their_names_and_are_capped() -> None:
    routes = Routes(["/blog/*"])
    named = [routes.of_template(name, exists=True, now_s=0) for name in ("/users/:id", "a.b\n", "/blog/:slug", "")]
    assert named == ["/users/:id", "a.b", "/blog/*", OTHER_ROUTES]
    named += [routes.of_template(word, exists=True, now_s=0) for word in WORDS]
    assert len(set(named) - {OTHER_ROUTES}) == ROUTES_MAX - KEPT_FOR_FAILING
    named += [routes.of_template(word, exists=True, now_s=0, failing=True) for word in WORDS]
    assert len(set(named) - {OTHER_ROUTES}) == ROUTES_MAX


def test_memory_and_names_are_bounded_whatever_the_paths_are() -> None:
    rng, routes = random.Random(1), Routes()
    words = ["-".join(rng.choices(string.ascii_lowercase, k=17)) for _ in range(20)]
    tracemalloc.start()
    longest = max(len(route(routes, "/" + "/".join(rng.choices(words, k=10)))) for _ in range(5000))
    size, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert longest == LENGTH_MAX
    assert size < 4e6
