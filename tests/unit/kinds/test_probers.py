"""Kinds of check as plug-ins: the manual's example, and probers that misbehave."""

import json
import os
import subprocess
import sys
import threading
from types import SimpleNamespace

import pytest

from blackstart import Options, Prober
from canaries.watch.prober import HANGING_MAX, entry_model
from canaries.watch.resolving import resolved
from reports.rundir import read_probes
from tests.helpers.places import DOCS, ROOT
from tests.helpers.servers.load import scripted
from tests.helpers.watching import Probing

RELEASE = threading.Event()


class Unruly(Prober):
    """Whatever its target says."""

    name = "acme.unruly"

    def probe(self, timeout_s):
        if self.target == "hang":
            RELEASE.wait()
        else:
            raise KeyError(self.target)


def canary_of(target, variables):
    found = resolved(entry_model(Unruly).model_validate({"acme.unruly": target}), variables)
    return Probing(SimpleNamespace(endpoints=[found.endpoint], services=[found.service]), limit_s=0.05)


def test_a_prober_that_crashes_fails_its_own_probe_and_gives_no_secret_away():
    probe = canary_of("host/sesame", {"KEY": "sesame"}).probe()
    assert probe.error == "its check has crashed: KeyError: 'host/${KEY}'"
    assert probe.endpoint == "acme.unruly://host"


def test_a_prober_that_hangs_fails_and_takes_few_threads():
    canary = canary_of("hang", {})
    errors = [canary.probe().error for _ in range(HANGING_MAX + 1)]
    RELEASE.set()
    assert errors == [*["no answer within 0.05 s"] * HANGING_MAX, "earlier probes have still not ended"]


def test_an_option_cannot_hide_a_field_of_every_endpoint():
    options = type("Hiding", (Options,), {"__annotations__": {"timeout": str}})
    with pytest.raises(TypeError, match="'timeout' needs another name"):
        entry_model(type("Hider", (Unruly,), {"takes": options, "__doc__": "It hides."}))


@pytest.mark.long
def test_the_example_is_probed_by_the_monitor(tmp_path):
    (info := tmp_path / "acme-1.dist-info").mkdir()
    (info / "METADATA").write_text("Name: acme\nVersion: 1\n")
    (info / "entry_points.txt").write_text("[blackstart.probers]\nbanner = acme.prober:Banner\nbroken = acme.gone:Gone")
    environment = os.environ | {"PYTHONPATH": f"{ROOT}:{tmp_path}:{DOCS / 'example-plug-in'}"}
    with scripted(lambda connection: connection.sendall(b"SSH-2.0-test\r\n")) as port:
        endpoints = [{"name": name, "acme.banner": f"127.0.0.1:{port}", "begins": name} for name in ("SSH", "FTP")]
        (tmp_path / "w.json").write_text(
            json.dumps({"version": 1, "window": "1s", "interval": 0.2, "endpoints": endpoints})
        )
        command = [sys.executable, "-m", "blackstart", "canaries", "--watch=w.json", "--seconds=2"]
        ended = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)
    assert (ended.returncode, "acme.gone:Gone is left out" in ended.stderr) == (0, True), ended.stderr
    probes, _ = read_probes(next(tmp_path.glob("runs/*/canaries")))
    assert {(probe.endpoint_az, probe.error) for probe in probes} == {
        ("SSH", None),
        ("FTP", "its greeting does not begin with FTP"),
    }
