"""The deck that is made for a project, and the draw from it."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from blackstart._shared.documents.variables import Variables
from blackstart.errors import InputError
from chaos.audit.copy.project import Project
from chaos.audit.model.layout import Layout, Service, Store, Traffic
from chaos.drills.deck import DeckMaker
from chaos.drills.deck_files import deck_files
from chaos.drills.draw import Deck, Proof, keep_proofs
from chaos.drills.rehearsal import ScriptedPlayer, seeds_of
from chaos.playbook import load
from chaos.systems import file as target_file
from tests.helpers.places import ROOT

PASSWORD = "not-for-the-deck"


def write_deck(folder, kind="postgres", bad_release=None, **variables):
    services = {"proxy": {}, "web": {"environment": variables}, "db": {"environment": {"DB_PASSWORD": PASSWORD}}}
    layout = Layout(
        {"proxy": Service(port=80), "web": Service(port=80), "db": Service(store=Store(kind, False, "/data", {}))},
        Traffic({8080: ("proxy", 80)}, ("http://localhost:8080/",)),
        links={("proxy", "web"): 5.0, ("web", "db"): 5.0},
    )
    for name, text in deck_files(Project("shop", Path(), {"services": services}), layout, bad_release):
        assert PASSWORD not in text
        (folder / name).write_text(text)
    return {path.stem: load(str(path), Variables())[0] for path in Deck.of(folder).unrehearsed}


@pytest.mark.parametrize("kind", ["postgres", "mysql"])
def test_each_incident_is_a_playbook_with_a_difficulty_hints_and_a_solution(tmp_path, kind):
    deck = write_deck(tmp_path, kind, {"image": "shop:2"}, SECRET=PASSWORD, URL=f"sql://shop:{PASSWORD}@db:1/db")
    assert {playbook.possible_actions[0].action for playbook in deck.values()} == {
        *("bad-variable", "bad-release", "memory-limit", "pause", "surge", "held-lock", "held-connections"),
        *("store-read-only", "latency", "disk-full"),
    }
    for playbook in deck.values():
        assert all([playbook.is_drill, playbook.drill.difficulty, playbook.drill.hints, playbook.drill.solution])
    assert target_file.load(tmp_path / "targets.yaml", Variables({"BLACKSTART_PROJECT": "copy"})).load.urls


@pytest.mark.parametrize(
    ("variables", "change"),
    [
        ({"DB_NAME": "db", "DB_HOST": "db:3306"}, ("DB_HOST", "db", "db-primary")),
        ({"DATABASE_URL": "postgres://db:x@db/db"}, ("DATABASE_URL", "@db", "@db-primary")),
        ({"DB_USER": "db", "MIRROR": "https://dbase.example.org"}, None),
    ],
)
def test_a_wrong_host_replaces_only_the_host(tmp_path, variables, change):
    playbook = write_deck(tmp_path, **variables).get("wrong-host.web")
    options = playbook and playbook.possible_actions[0].with_
    assert (options and (options.name, options.replace, options.value)) == change


def test_a_password_within_a_url_is_made_wrong(tmp_path):
    options = write_deck(tmp_path, URL=f"sql://shop:{PASSWORD}@db/db")["wrong-password.web"].possible_actions[0].with_
    assert (options.name, options.replace, options.value) == ("URL", "//shop:", "//shop:rotated-last-night-")


@pytest.mark.parametrize(("route", "names"), [("work of POST /", ["dead.worker", "hang.worker"]), ("POST /", [])])
def test_a_worker_dies_and_hangs_if_a_journey_awaits_its_work(route, names):
    services = {"worker": Service(), "queue": Service(store=Store("redis", False, "/data", {}))}
    layout = Layout(services, Traffic(), consumers={("worker", "queue")}, baseline={route: []})
    maker = DeckMaker(Project("shop", Path(), {"services": {name: {} for name in services}}), layout, None)
    assert [incident.name for incident in maker.incidents()] == names


def test_the_draw_prefers_what_has_not_been_played_and_its_seed_repeats_it(tmp_path):
    *played, fresh = write_deck(tmp_path)
    deck = Deck.of(tmp_path)
    path, seed = deck.draw(None, played)
    assert (path.stem, deck.draw(seed, [fresh] * 9)) == (fresh, (path, seed))


def test_an_incident_that_has_failed_its_rehearsal_is_not_drawn_until_it_is_edited(tmp_path):
    write_deck(tmp_path)
    fit, *unfit = Deck.of(tmp_path).unrehearsed
    keep_proofs(fit, [Proof(name="fit")])
    for path in unfit:
        keep_proofs(path, [Proof(name="one"), Proof(name="other", problem="it hurts nobody")])
    assert {Deck.of(tmp_path).draw(seed, [])[0] for seed in range(20)} == {fit}
    fit.unlink()
    with pytest.raises(InputError, match="failed its rehearsal"):
        Deck.of(tmp_path).draw(1, [])
    unfit[0].write_text(unfit[0].read_text() + "# edited\n")
    assert Deck.of(tmp_path).draw(1, [])[0] == unfit[0]


@pytest.mark.parametrize(("name", "incidents"), [("disk", 1), ("orders", 2)])
def test_each_fault_that_a_drill_can_draw_is_rehearsed(name, incidents):
    playbook, _ = load(str(ROOT / f"docs/examples/shop/drills/{name}.yaml"), Variables())
    assert len(seeds_of(playbook)) == incidents


def test_a_solution_cannot_name_another_project(tmp_path):
    write_deck(tmp_path)
    path = tmp_path / "hang.web.yaml"
    path.write_text(path.read_text().replace("restart", "--project-name=production", 1))
    with pytest.raises(InputError, match="begin with one of"):
        load(str(path), Variables())


@pytest.mark.parametrize(("route", "waits_s"), [("work of POST /", [16, 90]), ("POST /", [16])])
def test_a_rehearsal_gives_workers_time_for_their_backlog(route, waits_s):
    player, waited_s = ScriptedPlayer(SimpleNamespace(start_s=1, take=print), well_for_s=6, within_s=30), []
    player.awaits = lambda states, limit_s: waited_s.append(limit_s)
    player.hear({"event": "awaited", "harmed": [route], "unknown": []})
    assert (bool(player.cures_with([], patience_s=10)), waited_s) == (False, waits_s)
