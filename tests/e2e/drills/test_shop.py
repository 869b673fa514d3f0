"""The example shop's drills, with four kinds of player. The repairs are the runbook's own lines."""

import json
import re
import socket
import time
from datetime import datetime
from urllib.request import urlopen

import pytest

from blackstart._shared.documents.variables import Variables
from chaos.machines.docker import engine
from chaos.machines.docker.containers import networks_of
from chaos.planning.series import unroll
from chaos.playbook import load
from reports.judges.metrics import SLOW_S
from tests.e2e.drills.players import Player, assert_nothing_was_given_away, assert_times_match, customer
from tests.helpers.blackstart import wait_until
from tests.helpers.places import ROOT
from tests.helpers.programs import repeated

pytestmark = [pytest.mark.slow, pytest.mark.root, pytest.mark.docker, pytest.mark.timeout(900)]
DRILLS = ROOT / "docs/examples/shop/drills"
FAULTS = {
    "hang": ("outage", "the database hangs"),
    "crash": ("outage", "the application has crashed"),
    "read-only": ("orders", "the database was left read-only"),
    "constraint": ("orders", "a migration has added a constraint that orders violate"),
    "disk": ("disk", "a large file fills the disk"),
}


def cases(*faults, always):
    """For a fact that does not depend on the fault."""
    return [pytest.param(fault, marks=() if fault in always else pytest.mark.repeat) for fault in faults]


def seed_that_draws(drill, name):
    playbook, _ = load(str(DRILLS / f"{drill}.yaml"), Variables())
    return next(seed for seed in range(100) if unroll(playbook, [], seed).method[0].name == name)


def begin(shop, fault, limit_s):
    drill, name = FAULTS[fault]
    values = {"EARLIEST": "2s", "LATEST": "4s", "WELL_FOR": "8s", "LIMIT": f"{limit_s}s"}
    words = [
        f"drills/{drill}.yaml",
        "--targets=drills/targets.yaml",
        f"--seed={seed_that_draws(drill, name)}",
        "--json",
    ]
    words += [f"--compose={file}.yaml" for file in ("compose", "repaired", "monitoring")]
    words += [f"--set={variable}={value}" for variable, value in values.items()]
    return Player(shop.blackstart, shop.blackstart.start("run", *words))


def copy_of(player):
    return re.search(r"COMPOSE_PROJECT_NAME=(\w+)", player.blackstart.said())[1]


def containers_of(player, service=None):
    labels = [f"com.docker.compose.project={copy_of(player)}"]
    labels += [f"com.docker.compose.service={service}"] if service else []
    with engine.connect() as api:
        return [api.inspect_container(found) for found in api.containers(all=True, filters={"label": labels})]


def ordering(player, slow):
    """Adds to ``slow`` when each order was sent that took long."""
    (address,) = networks_of(containers_of(player, "proxy")[0]).values()
    order = json.dumps({"product": "candle", "note": "for the cellar, in case the power fails"}).encode()

    def succeeds():
        sent = time.time()
        try:
            urlopen(f"http://{address}:8080/orders", order, timeout=3).close()
        except OSError:
            return False
        if time.time() - sent > SLOW_S:
            slow.append(sent)
        return True

    return succeeds


def runbook(heading):
    section = (DRILLS / "runbook.md").read_text().partition(f"## {heading}")[2]
    return re.search(r"```sh\n(.*?)```", section, re.DOTALL)[1]


def repair_of(player, fault):
    """The runbook's commands, with what a person would fill in."""
    if fault in ("hang", "crash"):
        return runbook("A service has exited").replace("SERVICE", "db" if fault == "hang" else "web")
    if fault == "read-only":
        assert "read-only transaction" in player.shell("docker compose logs --tail=20 db")
        return runbook("The database refuses writes")
    if fault == "constraint":
        name = re.search(r'check constraint "(\w+)"', player.shell("docker compose logs --tail=20 db"))[1]
        return runbook("Orders violate").replace("NAME", name)
    listing, *removal = runbook("No space").splitlines()
    largest = player.shell(listing).splitlines()[1].split()[-1]
    return "\n".join(removal).replace("FILE", largest)


def notice(player, fault):
    player.await_trouble(pages=fault != "crash")  # the shop's alert for a crash waits five minutes


def respond(player, fault):
    notice(player, fault)
    player.mark("acknowledged")
    player.mark("cause-found", "a guess")


def from_first_refusal_of_the_load(shop, failures):
    """A disk that fills up may refuse one order seconds before the next. The load cannot know of the customer's.

    The database logs each refusal, so those that are not the customer's are the load's.
    """
    (log,) = shop.folder.glob("runs/2*/nodes/db.err")
    logged = re.findall(r"^(\S+ \S+) UTC .*No space left", log.read_text(), re.MULTILINE)
    refusals = sorted(datetime.fromisoformat(f"{moment}Z").timestamp() for moment in logged)
    failures = sorted(failures)
    while failures and failures[0] <= refusals[0]:
        del failures[0], refusals[0]
    return [refusals[0], *failures]


def refuted(verdict):
    return [claim["id"] for claim in verdict["claims"] if claim["state"] == "refuted"]


@pytest.mark.parametrize("fault", cases("hang", "read-only", "disk", always=["hang"]))
def test_doing_nothing_fails(shop, fault):
    verdict = begin(shop, fault, limit_s=30).verdict()
    assert verdict["verdict"] == "failed", verdict["why"]
    assert "the incident was not mitigated" in verdict["why"][0]
    assert verdict["incident"]["lost_writes"] == 0


@repeated(3)
@pytest.mark.parametrize("fault", FAULTS)
def test_the_runbook_passes(shop, fault, turn):
    player, slow = begin(shop, fault, limit_s=120), []
    with customer(ordering(player, slow)) as failures:
        notice(player, fault)
        player.mark("acknowledged")
        repair = repair_of(player, fault)
        player.mark("cause-found", "see <b>the log</b>")
        player.shell(repair)
        player.mark("action-item", "alert on *this* sooner")
        wait_until(lambda: player.look()["banner"]["word"] in ("Mitigated", "Time is up"), 150, every_s=0.5)
    verdict = player.verdict()
    assert verdict["verdict"] == "passed", verdict["why"]
    if fault == "disk":
        failures = from_first_refusal_of_the_load(shop, failures)
    assert_times_match(verdict, player, failures, slow)
    assert_nothing_was_given_away(verdict, player)
    (draft,) = shop.folder.glob("runs/*/postmortem.md")
    assert FAULTS[fault][1] in draft.read_text()
    assert r"- [ ] alert on \*this\* sooner" in draft.read_text()


@pytest.mark.parametrize("fault", cases("hang", "read-only", "disk", always=["disk"]))
def test_wiping_the_data_fails(shop, fault):
    player = begin(shop, fault, limit_s=180)
    respond(player, fault)
    player.shell("docker compose down -v --timeout 1\ndocker compose up -d")
    reach_the_host = "import socket; socket.create_connection(('{}', {}), 3)"
    (network,) = containers_of(player, "web")[0]["NetworkSettings"]["Networks"].values()
    with engine.connect() as api:
        gateway = api.inspect_network(network["NetworkID"])["IPAM"]["Config"][0]["Gateway"]
    with socket.create_server((gateway, 0)) as on_host:
        attempt = reach_the_host.format(*on_host.getsockname())
        assert "refused" in player.shell(f'docker compose exec web python3 -c "{attempt}" 2>&1', check=False)
    verdict = player.verdict()
    assert (verdict["verdict"], refuted(verdict)) == ("failed", ["journey", "data.lost"]), verdict["why"]
    assert verdict["incident"]["lost_writes"] > 10
    assert verdict["incident"]["mitigated_s"] is not None
    (run,) = shop.folder.glob("runs/2*")
    assert "by the repair" in " ".join(verdict["why"])
    assert "the volume of db was removed" in (run / "postmortem.md").read_text()
    if fault == "disk":  # from the container that is gone
        assert "No space left" in (run / "nodes/db.err").read_text()
    assert containers_of(player) == []


@pytest.mark.parametrize("fault", FAULTS)
def test_restarting_everything_passes_only_where_it_repairs(shop, fault):
    repairs = FAULTS[fault][0] == "outage"
    player = begin(shop, fault, limit_s=120 if repairs else 60)
    respond(player, fault)
    player.shell("docker compose restart --timeout 1")
    verdict = player.verdict()
    assert refuted(verdict) == ([] if repairs else ["response.mitigated"]), verdict["why"]
    assert verdict["verdict"] == ("passed" if repairs else "failed"), verdict["why"]


def test_a_replaced_container_is_followed_and_left_alone(shop):
    player = begin(shop, "crash", limit_s=120)
    respond(player, "crash")
    database = containers_of(player, "db")[0]["Id"]
    player.shell("docker compose up -d --force-recreate --no-deps web\ndocker compose up -d")
    assert containers_of(player, "db")[0]["Id"] == database, "'up' finds nothing changed"
    verdict = player.verdict()
    assert verdict["verdict"] == "passed", verdict["why"]
    assert "web was replaced" in shop.blackstart.said()
