"""What counts as a finding, on made-up evidence."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from xml.etree import ElementTree

import pytest

from chaos import playbook
from chaos.audit import scaffold
from chaos.audit.analysis import Analysis, Observation, Request
from chaos.audit.auditor import Auditor
from chaos.audit.model import Layout, Service, Store, Traffic
from chaos.audit.series import Experiment
from chaos.audit.stores import Login, kind_by_image, logins, safe_command
from chaos.systems.external import file
from cluster.documents.variables import Variables
from reports.audit.render import publish
from reports.audit.result import Audit, Writes

LAYOUT = Layout(
    {
        "client": Service(port=80),
        "db": Service(store=Store("postgres", False, "/pg", {}, "hunter2")),
        "redis": Service(store=Store("redis", True, "/data", {})),
    },
    Traffic({8080: ("client", 80)}, ("http://localhost:8080/",)),
    {("client", "db"): 5.0, ("client", "redis"): 5.0},
    {"GET /": 0.01},
)
OK, ERROR, HANG, SLOW = (0.01, None), (0.01, "HTTP 500"), (10.0, "no answer"), (2.0, None)
PAUSE, CRASH, CUT_POWER = (
    Experiment("pause", "db"),
    Experiment("crash", "db"),
    Experiment("power-off", "db", writes=True),
)


def seen(during=OK, after=OK, first=None, **more):
    """A fault from 0 s to 12 s, and a minute after it."""
    results = {at: (first or during) if at == 0 else during if at < 12 else after for at in range(72)}
    requests = [Request(at, *result) for at, result in results.items() if result]
    return Observation("run", healing_s=12, ended_s=72, requests={"GET /": requests}, **more)


@pytest.mark.parametrize(
    ("experiment", "evidence", "effect", "suspects"),
    [
        (PAUSE, seen(), "unaffected", []),
        (PAUSE, seen(SLOW), "slower", []),
        (PAUSE, seen(ERROR), "errors", []),
        (PAUSE, seen(HANG), "hangs", ["hang:db"]),
        (PAUSE, seen((2.0, "pool exhausted"), first=HANG), "hangs", ["hang:db"]),
        (PAUSE, seen(HANG, first=(2.0, "timed out")), "errors", []),
        (Experiment("pause", "client"), seen(HANG), "errors", []),
        (Experiment("crash", "redis"), seen(ERROR), "errors", ["cache:redis"]),
        (Experiment("crash", "redis"), seen(SLOW), "slower", []),
        (CRASH, seen(ERROR, ERROR), "errors", ["recovery:db"]),
        (CRASH, seen(ERROR, SLOW), "errors", ["overload:db"]),
        (CRASH, seen(ERROR, ERROR, down={"client": "it is not running"}), "errors", ["down:client:after:db"]),
        (CRASH, seen(down={"client": "unhealthy", "db": "unhealthy"}), "unaffected", ["down:db"]),
    ],
)
def test_effects_and_suspects(experiment, evidence, effect, suspects):
    analysis = Analysis(experiment, LAYOUT, evidence, 10)
    assert (analysis.cells["GET /"].effect, [it.id for it in analysis.suspects], analysis.trouble) == (
        effect,
        suspects,
        "",
    )


def audited(experiment, *evidence, accepted=()):
    """The result if the plays yield this evidence, all of which must be asked for."""
    left, result = list(evidence), Audit(project="shop", accepted=list(accepted))
    runner = SimpleNamespace(
        layout=LAYOUT, timeout_s=10, directory=Path(), discovery=SimpleNamespace(untested=[]), restart=lambda: None,
        sandbox=SimpleNamespace(say=print, project=SimpleNamespace(services={it: {} for it in LAYOUT.services})),
        play=lambda *_: left.pop(0), files=lambda _: (Path("a"), Path("b")),
    )  # fmt: skip
    Auditor(runner, result, 60, print).examine(experiment)
    result.conclude()
    assert not left
    return result


LOST, KEPT = seen(writes=Writes(100, 3, 0.1)), seen(writes=Writes(100, 0, 0.0))
UNCONFIRMED = seen(trouble="the fault is not-confirmed")


@pytest.mark.parametrize(
    ("experiment", "evidence", "verdict"),
    [
        (PAUSE, [seen()], "passed"),
        (PAUSE, [seen(HANG), seen(HANG)], "failed"),
        (PAUSE, [seen(HANG), seen(), seen(HANG)], "failed"),
        (PAUSE, [seen(HANG), seen(), seen()], "passed"),
        (PAUSE, [seen(HANG), *[UNCONFIRMED] * 6], "invalid"),
        (CRASH, [replace(seen(ERROR, ERROR), ended_s=27), seen(ERROR, healthy_s=40)], "passed"),
        (CRASH, [seen(ERROR, ERROR), seen(ERROR), seen(ERROR, ERROR)], "failed"),
        (CUT_POWER, [seen(down={"db": "refused"}), LOST, LOST], "failed"),
        (CUT_POWER, [seen(down={"db": "refused"}), KEPT, KEPT], "invalid"),
        (CUT_POWER, [LOST, KEPT, LOST], "failed"),
        (CUT_POWER, [LOST, *[KEPT] * 12], "invalid"),
        (CUT_POWER._replace(service="redis"), [LOST], "passed"),
        # No data is never good news.
        (PAUSE, [UNCONFIRMED] * 3, "invalid"),
        (PAUSE, [seen(during=None)] * 3, "invalid"),
        (PAUSE, [seen(after=None)] * 3, "invalid"),
        (PAUSE, [seen(after=SLOW, busy_host=True)] * 3, "invalid"),
        (CUT_POWER, [seen()] * 3, "invalid"),
    ],
)
def test_a_suspect_is_played_again(experiment, evidence, verdict):
    assert audited(experiment, *evidence).verdict == verdict


def test_only_new_findings_fail():
    codes = [audited(PAUSE, seen(HANG), seen(HANG), accepted=[it]).exit_code for it in ("hang:db", "hang:redis")]
    assert codes == [0, 1]


def test_retries_are_measured():
    (line,) = Analysis(PAUSE, LAYOUT, seen(rates={("client", "db"): 20, ("client", "redis"): 6}), 10).retries()
    assert "4.0 times" in line


def test_what_a_service_says_stays_text(tmp_path):
    evidence = seen(after=(0.01, "<script>\x1b"))
    publish(audited(CRASH, evidence, evidence), tmp_path)
    assert all("<script>" not in (tmp_path / name).read_text() for name in ("report.html", "summary.md"))
    assert "<script>" in ElementTree.parse(tmp_path / "junit.xml").find(".//failure").get("message")


@pytest.mark.long
def test_the_files_of_init_are_valid_and_have_no_password(tmp_path):
    for name, text in dict(scaffold.files("shop", LAYOUT, 10, 60)).items():
        assert "hunter2" not in text
        (path := tmp_path / name).write_text(text)
        if name.endswith("targets.yaml"):
            assert file.load(path, Variables()).compose == "shop"
        else:
            assert playbook.load(str(path), Variables(), own_topology=False)[0].method


@pytest.mark.parametrize(
    ("kind", "environment", "command", "login"),
    [
        ("postgres", {"POSTGRES_USER": "u", "POSTGRES_PASSWORD": "p"}, [], Login("u", "p", "u")),
        ("mysql", {"MYSQL_USER": "u", "MYSQL_PASSWORD": "p", "MYSQL_DATABASE": "d"}, [], Login("u", "p", "d")),
        ("redis", {}, ["redis-server", "--requirepass", "a $b"], Login("", "a $b")),
        ("redis", {"P": "p"}, ["-c", 'redis-server --requirepass "${P:?unset}"'], Login("", "p")),
        ("rabbitmq", {"RABBITMQ_DEFAULT_USER": "u", "RABBITMQ_DEFAULT_PASS": "p"}, [], Login("u", "p")),
    ],
)
def test_credentials_come_from_the_environment(kind, environment, command, login):
    assert login in logins(kind, lambda name: environment.get(name, ""), command)


def test_images_and_commands():
    images = ["registry:5000/valkey/valkey:8@sha256:0", "postgres-exporter", "mongo-express"]
    assert [*map(kind_by_image, images)] == ["redis", "", ""]
    assert safe_command("redis", ["sh", "-c", "redis-server"]) is None
