"""What is recorded of a drill's players."""

import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from blackstart._shared.masking.commands import masked_command
from chaos.audit.copy.project import Project
from chaos.drills.lifecycle import Happening, step_from
from chaos.drills.witness import CopyWitness, values_in
from chaos.machines.docker.sharing import PROJECT as LABEL
from chaos.machines.docker.sharing import SERVICE

SETTINGS = {"image": "shop", "DB_HOST": "db"}
NEW, CHANGED = ("start", SETTINGS), ("start", SETTINGS | {"DB_HOST": "other"})


@pytest.mark.parametrize(
    ("actions", "replicas", "clause"),
    [
        (["stop", "start", "restart"], (1, 1), "web was restarted"),
        (["stop"], (1, 1), "web was stopped"),
        (["start"], (1, 1), "web was started"),
        (["stop", NEW, "destroy"], (1, 1), "web was replaced"),
        (["stop", "destroy", CHANGED], (1, 1), "web was deployed with a change of DB_HOST"),
        (["update"], (1, 1), "web was deployed with a change of its limits"),
        ([NEW, NEW], (1, 3), "web was scaled to 3 replicas"),
        (["stop", "destroy"], (3, 1), "web was scaled to 1 replica"),
        (["stop", "destroy"], (1, 0), "web was removed"),
        ([NEW], (0, 1), "web was started"),
        (["destroy"], (1, 1), None),
    ],
)
def test_dockers_events_amount_to_one_step(actions, replicas, clause):
    pairs = [action if isinstance(action, tuple) else (action, None) for action in actions]
    happenings = [Happening(action, wall, "id", settings) for wall, (action, settings) in enumerate(pairs)]
    step = step_from("web", happenings, SETTINGS, replicas)
    assert (step and step.clause) == clause


PROJECT = Project(
    "shop",
    Path(),
    {"services": {"db": {"environment": {"LICENCE": "a$$b-licence", "PIN_PASS": "x7", "DEBUG": "1", "PEER": "db"}}}},
)


@pytest.mark.parametrize(
    ("words", "secret"),
    [
        (["echo", "a$b-licence"], "a$b-licence"),
        (["unlock", "x7"], "x7"),
        (["mysql", "-uroot", "-pnew secret"], "secret"),
        (["mysql", "-pab"], "ab"),
        (["psql", "-c", "ALTER ROLE shop PASSWORD 'hunter two'"], "hunter"),
        (["sh", "-c", "PGPASSWORD=hunter2 psql"], "hunter2"),
        (["redis-cli", "-a", "hunter2", "ping"], "hunter2"),
        (["redis-cli", "AUTH", "hunter2"], "hunter2"),
        (["redis-cli", "config", "set", "requirepass", "hunter2"], "hunter2"),
        (["psql", "postgres://shop:hunter2@db/shop"], "hunter2"),
        (["tool", "--password", "hunter2"], "hunter2"),
        (["mysql", "-e", "ALTER USER app IDENTIFIED WITH mysql_native_password BY 'hunter2'"], "hunter2"),
        (["mysql", "-e", 'CREATE USER app IDENTIFIED BY "hunter2"'], "hunter2"),
        (["mysql", "-e", "SET PASSWORD FOR app = PASSWORD('hunter2')"], "hunter2"),
        (["sh", "-c", "mysql -e \"SET PASSWORD = 'hunter2'\""], "hunter2"),
        (["redis-cli", "ACL", "SETUSER", "app", ">hunter2"], "hunter2"),
        (["mongosh", "--eval", "db.auth('app','hunter2')"], "hunter2"),
        (["rabbitmqctl", "authenticate_user", "app", "hunter2"], "hunter2"),
    ],
)
def test_secrets_are_masked(words, secret):
    masked = masked_command(words, values_in(PROJECT))
    assert (masked[0], secret in " ".join(masked)) == (words[0], False)


def test_other_words_stay():
    words = ["psql", "-h", "db", "-c", "SELECT 1"]
    assert masked_command(words, values_in(PROJECT)) == words


def test_a_clients_name_stays_although_a_variable_has_it():
    assert masked_command(["redis-cli", "ping"], {"redis"}) == ["redis-cli", "ping"]


@pytest.mark.parametrize(("stop_signal", "kinds"), [(None, ["reloaded"]), ("SIGHUP", ["stopped"])])
def test_a_reload_is_a_step_and_a_later_crash_is_none(stop_signal, kinds):
    steps = []
    api = SimpleNamespace(
        containers=lambda **_: [], inspect_container=lambda _: {"Config": {"StopSignal": stop_signal}}
    )
    witness = CopyWitness(SimpleNamespace(project=PROJECT, id="copy"), api, lambda _, **step: steps.append(step))
    actor = {"ID": "one", "Attributes": {LABEL: "copy", SERVICE: "web", "signal": "1"}}
    for action, at_s in (("kill", 1), ("die", 600)):
        witness.follow([{"Type": "container", "Action": action, "Actor": actor, "timeNano": at_s * 1e9}])
    witness.close()
    assert [step["kind"] for step in steps] == kinds


def test_a_repair_right_after_the_fault_is_compared_with_what_the_fault_has_deployed():
    steps, api = [], SimpleNamespace(containers=lambda **_: [])
    witness = CopyWitness(SimpleNamespace(id="copy", project=PROJECT), api, lambda _, **step: steps.append(step))
    witness.ignore(["web"])
    witness._add("web", Happening("start", time.time(), "faulty", CHANGED[1]))
    witness.ignore(())
    witness._add("web", Happening("destroy", time.time() + 1, "faulty"))
    witness._add("web", Happening("start", time.time() + 1, "repaired", SETTINGS))
    witness.look(quiet_s=-2)
    assert [(step["kind"], step["settings"]) for step in steps] == [("changed", ["DB_HOST"])]
