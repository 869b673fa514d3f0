"""Whole plays, one after the other, on a system that loses what the earlier ones have written."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from chaos.audit.discovery.survey import Discovery
from chaos.audit.playing.environment import CopyEnvironment
from chaos.audit.playing.runner import Runner
from chaos.engine.system import RunOptions
from chaos.search.player import Player
from chaos.systems.environment import TargetFileEnvironment
from reports.rundir import read_history
from tests.helpers.applications.application import Traits
from tests.helpers.applications.deployment import PORT, Deployment
from tests.helpers.applications.programs import SERVING, QueueingApplication, Shop
from tests.helpers.applications.whole import in_memory
from tests.helpers.applications.world import HOST, SOURCE
from tests.unit.targets.test_foreign_system import play  # noqa: F401

ORDERS = {
    "write": {"post": "/orders", "json": {"note": "{value}"}, "capture": {"id": {"json": "id"}}},
    "read": {"get": "/orders/{id}"},
}
DELETED = ORDERS | {"delete": {"delete": "/orders/{id}"}}
IN_A_PROJECT = {
    "setup": {"post": "/carts", "capture": {"project": {"json": "cartId"}}},
    "write": ORDERS["write"] | {"post": "/orders?project={project}"},
    "read": {"get": "/orders/{id}?project={project}"},
}
IN_FILES = """
import fcntl, pathlib, blackstart

class Store(blackstart.Client):
    functions = ("enqueue", "dequeue", "txn")
    def open(self, node): pass
    def invoke(self, operation):
        pathlib.Path("data").mkdir(exist_ok=True)
        with open("lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            return self.apply(*operation[:3])
    def apply(self, function, key, value):
        if function == "txn":
            return [read for step in value if (read := self.apply(*step)) is not None]
        file = pathlib.Path("data", key)
        log = file.read_text().split() if file.exists() else []
        if function == "dequeue":
            file.write_text(" ".join(log[1:]))
            return log[0] if log else None
        if value is None:
            return log
        file.write_text(" ".join([*log, value]))
"""


class WithProjects(QueueingApplication):
    """An order can be deleted, and is shown only in its own project."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.projects = {}

    def handle(self, method, url, headers, body):
        path, _, project = url.partition("?")
        key = path.rpartition("/")[2]
        if method == "DELETE":
            SERVING.get().shop.data.files.pop(f"/rows/{key}")
            return 204, {}, ""
        if self.projects.get(key, project) != project:
            return 404, {}, ""
        answer = super().handle(method, url, headers, body)
        if method == "POST" and key == "orders" and answer[0] == 200:
            self.projects[json.loads(answer[2])["id"]] = project
        return answer


def verdicts_of(player, playbook, lose_all):
    """Of three plays. Before the last, the system loses its data."""
    verdicts = []
    for seed in range(3):
        if seed == 2:
            lose_all()
        played = player.play(player.prepare(str(playbook), seed), may_go_on=True)
        assert any(operation.is_earlier for operation in read_history(played.run.history)[0]) == (seed > 0)
        verdicts.append(played.verdict)
        player.go_on_after(played)
    return verdicts


@pytest.mark.parametrize("journey", [ORDERS, DELETED, IN_A_PROJECT], ids=["plain", "deleted", "in a project"])
def test_the_earlier_writes_of_a_journey_must_still_be_there(journey):
    load = {"journey": SOURCE, "host": HOST, "ports": {PORT: f"web:{PORT}"}}
    nodes = {"web": {"health": {"tcp": PORT}}, "db": {"data": "/data"}}
    playbook = {"title": "t", "load": {"rate": 5}, "targets": {"db": {"select": "role=db"}}}
    files = {
        SOURCE: journey,
        "targets.yaml": {"compose": "${BLACKSTART_PROJECT}", "nodes": nodes, "load": load},
        "day.yaml": playbook | {"method": [{"action": "crash", "targets": "db", "for": 2}]},
    }
    shop = Shop.where(application=WithProjects)
    with in_memory(Deployment(replace(Traits(), listing="")), shop=shop) as source, source.first_copy() as sandbox:
        folder = source.directory
        for name, document in files.items():
            (folder / name).write_text(yaml.safe_dump(document))
        runner = Runner(sandbox, folder, 10.0)
        Discovery(runner).identify()
        player = Player(CopyEnvironment(runner, folder / "targets.yaml"), RunOptions(out=folder / "runs"))
        verdicts = verdicts_of(player, folder / "day.yaml", lambda: source.shops[0].data.files.clear())
    assert [verdict.verdict for verdict in verdicts] == ["passed", "passed", "failed"], verdicts[-1].why
    (check,) = (check for check in verdicts[-1].checks if check.name == "journey")
    assert check.counts["lost"] == 40


@pytest.mark.long
@pytest.mark.usefixtures("play")
@pytest.mark.parametrize("workload", ["queue", "list-append"])
def test_so_must_messages_and_transactions_also_on_a_running_system(workload):
    Path("store.py").write_text(IN_FILES)
    Path("t.yaml").write_text(f"compose: x\nload: {{client: 'store.py:Store', workload: {workload}, settle: 0s}}")
    day = "title: t\nload: {users: 2, rate: 20}\nreport: {before: 0s, after: 2s}\nmethod: [{action: human, prompt: p}]"
    Path("day.yaml").write_text(day)
    player = Player(TargetFileEnvironment(Path("t.yaml")), RunOptions())
    verdicts = verdicts_of(player, "day.yaml", lambda: shutil.rmtree("data"))
    assert [verdict.verdict for verdict in verdicts] == ["passed", "passed", "failed"], [it.why for it in verdicts]
    assert "durability" in {check.name for check in verdicts[-1].checks if check.result == "failed"}
