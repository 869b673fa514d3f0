"""A deck of drills for the example shop, and the faults that deploy on a private copy."""

import json
import re
import subprocess
from urllib.error import HTTPError
from urllib.request import urlopen

import pytest
import yaml

from tests.e2e.drills.players import Player, assert_nothing_was_given_away
from tests.helpers.blackstart import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.root, pytest.mark.docker, pytest.mark.timeout(1200)]
COPY = ["--compose=compose.yaml", "--compose=repaired.yaml"]
DECK = ["game-days/drills", "--targets=game-days/drills/targets.yaml", *COPY]
SHORT = [f"--set={value}" for value in ("EARLIEST=2s", "LATEST=3s", "WELL_FOR=8s", "LIMIT=3m")]


def test_a_deck_is_written_rehearsed_and_drawn_from_and_its_solution_passes(shop):
    blackstart, deck = shop.blackstart, shop.folder / "game-days/drills"
    init = blackstart.start("init", "compose.yaml", "repaired.yaml", "--journey=orders.yaml")
    assert init.wait(400) == 0, blackstart.said()
    for path in set(deck.glob("*.*.yaml")) - {deck / "wrong-password.web.yaml", deck / "orders.journey.yaml"}:
        path.unlink()
    (deck / "surge.yaml").unlink()
    harmless = (deck / "wrong-password.web.yaml").read_text().replace("DB_PASSWORD", "UNUSED")
    (deck / "harmless.yaml").write_text(harmless)
    code, result = blackstart.call("run", *DECK, "--rehearse", "--json", timeout_s=600)
    unfit, fit = result["incidents"]
    assert (code, unfit["hurts"], bool(unfit["problem"])) == (1, False, True)
    assert [fit[key] for key in ("hurts", "undo_works", "restart_cures", "solution_works")] == [True, True, False, True]

    (shop.blackstart.home / "stderr").write_text("")
    player = Player(blackstart, blackstart.start("run", *DECK, *SHORT, "--json"))
    application = re.search(r"application  (\S+)", blackstart.said())[1]
    player.await_trouble(pages=False)
    wait_until(lambda: status_of(application) == 500, 60)
    player.mark("acknowledged")
    assert "rotated-last-night" in player.shell("diff history/2.yaml history/3.yaml", check=False)
    player.shell("docker compose exec db psql -U shop -c \"SELECT 'only-an-example'\"")
    player.shell("echo '# edited' >> $(ls files/*haproxy.cfg)")
    player.shell("cp history/1.yaml players.yaml && docker compose up -d --remove-orphans")
    wait_until(lambda: (player.look()["drill"]["time_left"] or [""])[0].endswith("diagnosis"), 120, every_s=0.5)
    assert status_of(application) == 200
    player.mark("cause-found", "a wrong password")
    verdict = player.verdict()
    assert verdict["verdict"] == "passed", verdict["why"]
    assert_nothing_was_given_away(verdict, player)
    (run,) = shop.folder.glob("runs/2*")
    events = (run / "events.jsonl").read_text()
    steps = [event for event in map(json.loads, events.splitlines()) if event["event"] == "step"]
    assert [(step["kind"], step["service"]) for step in steps] == [("command", "db"), ("changed", "web")]
    assert "only-an-example" not in events
    assert "after web was deployed with a change of DB\\_PASSWORD" in (run / "postmortem.md").read_text()
    assert "# edited" not in (shop.folder / "haproxy.cfg").read_text()


def status_of(url):
    try:
        with urlopen(url, timeout=30) as response:
            return response.status
    except HTTPError as error:
        with error:
            return error.code


def one_after_the_other(folder, faults, load):
    """A game day that fails unless each fault hurts, and everything works again afterwards."""
    method = [
        {"name": action, "action": action, "targets": role, "at": 12 * number, "for": 6, "with": options}
        for number, (action, role, options) in enumerate(faults)
    ]
    playbook = {
        "title": "Changes",
        "load": load,
        "targets": {role: {"select": f"role={role}"} for _, role, _ in faults},
        "steady-state-hypothesis": {
            "within": 40,
            "probes": [{"name": "up", "query": "availability", "tolerance": ">= 1"}],
        },
        "method": method,
        "report": {"before": 3, "after": 3},
    }
    (folder / "changes.yaml").write_text(yaml.safe_dump(playbook))


def assert_each_was_confirmed_and_has_hurt(folder, verdict):
    assert verdict["verdict"] == "passed", verdict["why"]
    (run,) = folder.glob("runs/2*")
    seconds = [event for event in map(json.loads, (run / "events.jsonl").read_text().splitlines()) if "sent" in event]
    for fault in verdict["faults"]:
        during = [second for second in seconds if fault["healed_s"] - 4 < second["t"] < fault["healed_s"]]
        assert sum(second["offered"] - second["ok"] for second in during) > 3, fault["name"]


def test_each_change_to_the_shop_hurts_and_is_undone(shop):
    def git(*words):
        subprocess.run(
            ["git", "-c", "user.name=a", "-c", "user.email=a@example.org", *words], cwd=shop.folder, check=True
        )

    code = shop.folder / "web/shop.py"
    sound = code.read_text()
    code.write_text(sound.replace("INSERT INTO orders", "INSERT INTO order_lines"))
    for words in (["init", "-q"], ["add", "."], ["commit", "-qm", "broken"]):
        git(*words)
    code.write_text(sound)
    faults = [
        ("bad-release", "web", {"from": "HEAD"}),
        ("store-read-only", "db", {"store": "postgres"}),
        ("held-lock", "db", {"store": "postgres"}),
        ("memory-limit", "web", {}),  # last, since a starved process is slow to stop
    ]
    one_after_the_other(shop.folder, faults, {"rate": 18, "users": 40})
    words = ["changes.yaml", "--targets=drills/targets.yaml", *COPY, "--compose=monitoring.yaml", "--json"]
    _, verdict = shop.blackstart.call("run", *words, timeout_s=600)
    assert_each_was_confirmed_and_has_hurt(shop.folder, verdict)


STORES = {
    "mysql": (
        {"image": "${MARIADB_IMAGE}", "environment": {"MARIADB_ROOT_PASSWORD": "unused"}},
        [("held-lock", {"store": "mysql", "database": "blackstart_load"}), ("held-connections", {"store": "mysql"})],
    ),
    "redis": (
        {"image": "${REDIS_IMAGE}", "command": "redis-server --appendonly yes"},
        [("store-read-only", {"store": "redis"}), ("store-out-of-memory", {})],
    ),
}


@pytest.mark.parametrize("kind", STORES)
def test_each_change_to_a_store_is_confirmed_and_undone(project, kind):
    service, faults = STORES[kind]
    (project.folder / "compose.yaml").write_text(yaml.safe_dump({"services": {"db": service}}))
    targets = {"compose": "${BLACKSTART_PROJECT}", "nodes": {"db": {"data": "none"}}, "load": {"client": kind}}
    (project.folder / "targets.yaml").write_text(yaml.safe_dump(targets))
    one_after_the_other(
        project.folder, [(action, "db", options) for action, options in faults], {"rate": 20, "users": 4}
    )
    project.blackstart.cwd = project.folder
    _, verdict = project.blackstart.call(
        "run", "changes.yaml", "--targets=targets.yaml", "--compose=compose.yaml", "--json"
    )
    assert verdict["verdict"] == "passed", verdict["why"]
    assert [fault["effect"] for fault in verdict["faults"]] == ["confirmed"] * len(faults)
