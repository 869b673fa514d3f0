"""``journey --try`` changes a generated journey where the proof shows what is wrong."""

import json
import threading

import pytest

from chaos import cli
from tests.helpers.servers.shop import API, PASSWORD

GENERATED = "# Made from shop.har.\n# My own note.\n" + API.replace(
    '{note: "{value}"}', '{note: "{value}", kind: book, title: Holiday, owner: ada@example.com}'
)


@pytest.fixture
def attempt(shop, tmp_path, monkeypatch):
    def exit_code_and_file(text):
        monkeypatch.setenv("PASSWORD", PASSWORD)
        path = tmp_path / "shop.yaml"
        path.write_text(text)
        return cli.run(["journey", "--try", str(path), "--url", shop.url]), path.read_text()

    return exit_code_and_file


def insist_on_a_unique(shop, field):
    taken = set()

    def save(note):
        body = json.loads(shop.requests[-1][-1])
        if body["kind"] != "book" or body[field] in taken:
            return None
        taken.add(body[field])
        return shop.store(note)

    shop.save = save


@pytest.mark.parametrize(
    ("field", "old", "new"),
    [("title", "Holiday", '"Holiday{number}"'), ("owner", "ada@example.com", '"ada{number}@example.com"')],
)
def test_only_the_field_that_must_be_unique_is_changed(shop, attempt, field, old, new):
    insist_on_a_unique(shop, field)
    assert attempt(GENERATED) == (0, GENERATED.replace(old, new))


def test_work_in_the_background_gets_time(shop, attempt):
    shop.save = lambda note: threading.Timer(0.1, shop.store, [note]).start() or max(shop.orders, default=0) + 1
    assert attempt(GENERATED) == (0, GENERATED.replace("read: {", "read: {within: 10s, "))


def test_a_file_stays_as_it_is_if_no_change_helps(shop, attempt):
    shop.save = lambda note: None
    assert attempt(GENERATED) == (3, GENERATED)


def test_the_users_own_journey_is_never_changed(shop, attempt):
    insist_on_a_unique(shop, "title")
    written = GENERATED.partition("\n")[2]
    assert attempt(written) == (3, written)
