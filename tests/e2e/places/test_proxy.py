"""A place reports through a real nginx, with the guide's configuration and the command of the manual's systemd unit."""

import configparser
import json
import os
import re
import string
import subprocess
import sys
from contextlib import ExitStack, contextmanager

import pytest

from tests.helpers.blackstart import wait_until
from tests.helpers.places import DOCS, ROOT
from tests.helpers.programs import needs
from tests.helpers.servers.certificates import certificate
from tests.helpers.servers.debian import program, running
from tests.helpers.servers.pages import answering
from tests.helpers.servers.ports import reserved_port
from tests.helpers.servers.receiver import receiving
from tests.helpers.watching import QUICK, watching

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]
UNIT = "blackstart-place.service"
TOKEN = "0123456789abcdef"
OUTAGE, MONITOR_SILENT = "cfa-endpoint-shop", "blackstart-monitor-silent"


def installed(home):
    text = (DOCS / "examples/monitor" / UNIT).read_text().replace("/etc/blackstart", str(home))
    (home / UNIT).write_text(text.replace("/opt/blackstart/bin/blackstart", f"{sys.executable} -m blackstart"))
    return home / UNIT


def nginx_of(home, port, monitor_port):
    """Write the guide's configuration and a certificate. Returns the command, and the file that places must trust."""
    trusted, _ = certificate(home)
    (server,) = re.findall(r"```nginx\n(.*?)```", (DOCS / "monitoring/places.md").read_text(), re.DOTALL)
    server = server.replace(":9472", f":{monitor_port}").replace("listen 443", f"listen 127.0.0.1:{port}")
    server = server.replace("/etc/nginx/monitor", str(home / "server"))
    temporary = " ".join(f"{kind}_temp_path tmp;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    head = "daemon off; master_process off; pid nginx.pid; events {}"
    (home / "nginx.conf").write_text(f"{head} http {{ access_log off; {temporary} {server} }}")
    return [program("nginx"), "-e", "stderr", "-p", home, "-c", "nginx.conf"], trusted


class Place:
    """The unit's command, with its files in ``home``."""

    def __init__(self, home, monitor_url, pager_url, file):
        home.mkdir()
        (home / "place.yaml").write_text(json.dumps(QUICK | file))
        receivers = [{"name": "pager", "webhook": pager_url}]
        (home / "notify.yaml").write_text(json.dumps({"version": 1, "receivers": receivers}))
        unit = configparser.ConfigParser()
        unit.read(installed(home))
        line = string.Template(unit["Service"]["ExecStart"]).substitute(PLACE="oslo", MONITOR_URL=monitor_url)
        self._home, self._command = home, line.split()

    @contextmanager
    def running(self, *options, token=TOKEN):
        environment = os.environ | {"BLACKSTART_PLACE_TOKEN": token, "PYTHONPATH": str(ROOT)}
        command = [*self._command, *options]
        with subprocess.Popen(command, cwd=self._home, env=environment, stdout=subprocess.PIPE) as process:
            try:
                yield process
            finally:
                process.terminate()

    def trial(self, token):
        """What ``--test`` says of the monitor."""
        with self.running("--test", "--json", token=token) as process:
            return json.load(process.stdout)["monitor"]


@needs("systemd-analyze")
def test_systemd_accepts_the_unit(tmp_path):
    done = subprocess.run(["systemd-analyze", "verify", installed(tmp_path)], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert UNIT not in done.stderr


def test_the_monitor_pages_through_the_proxy_and_the_place_without_it(tmp_path):
    port, monitor_port, status = reserved_port(), reserved_port(), [200]
    nginx, trusted = nginx_of(tmp_path, port, monitor_port)
    places = {"listen": f"127.0.0.1:{monitor_port}", "expected": [{"name": "oslo", "token": TOKEN}]}

    def awaits(pager, alarm, state):
        wait_until(lambda: (alarm, state) in pager.taken(), 90, lambda: str(pager.taken()))

    with ExitStack() as stack:
        monitors_pager, places_pager = stack.enter_context(receiving()), stack.enter_context(receiving())
        shop = {"name": "shop", "http": stack.enter_context(answering(lambda _: (status[0], "")))}
        file = {"endpoints": [shop], "monitor": {"tls": {"ca-file": str(trusted)}}}
        place = Place(tmp_path / "oslo", f"https://127.0.0.1:{port}/places", places_pager.url, file)
        receivers = [{"name": "pager", "webhook": monitors_pager.url}]
        (tmp_path / "notify.json").write_text(json.dumps({"version": 1, "receivers": receivers}))
        stack.enter_context(watching(tmp_path, {"places": places}, "--notify=notify.json"))

        with running(*nginx):
            wait_until(lambda: place.trial(TOKEN)["result"] == "ok", 90)
            assert "token" in place.trial(TOKEN[::-1])["why"]
            stack.enter_context(place.running())
            status[0] = 503
            awaits(monitors_pager, OUTAGE, "fired")
            status[0] = 200
            awaits(monitors_pager, OUTAGE, "cleared")
            assert (OUTAGE, "fired") not in places_pager.taken()

        awaits(places_pager, MONITOR_SILENT, "fired")
        awaits(monitors_pager, "blackstart-place-silent-oslo", "fired")
        with running(*nginx):
            awaits(places_pager, MONITOR_SILENT, "cleared")
            awaits(monitors_pager, "blackstart-place-silent-oslo", "cleared")
