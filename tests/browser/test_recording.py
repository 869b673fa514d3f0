"""``blackstart journey URL``, with a script in the place of the person at the browser."""

import email
import os
import tempfile
import threading
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl

import pytest
import yaml

from chaos import cli
from loadgen.journey.generators import browser
from tests.helpers.programs import needs

pytest.importorskip("playwright.sync_api", reason="needs the playwright package (extra: dev)")
pytestmark = needs("chromium")

PASSWORD = "correct horse"
LOGIN = "<form method=post action=/in><input name=u><input name=p type=password><button>Go</button></form>"
UPLOAD = """<form method=post action=/photos enctype=multipart/form-data>
<input name=title><input name=photo type=file><button>Save</button></form>"""


class Album(BaseHTTPRequestHandler):
    def do_GET(self):
        _, kind, number = [*self.path.split("/"), ""][:3]
        if self.headers["Cookie"] != "session=1":
            return self.respond(200, LOGIN)
        if not number:
            return self.respond(200, UPLOAD)
        title, photo = self.server.photos[int(number) - 100]
        if kind == "files":
            return self.respond(200, photo, {"Content-Type": "image/png"})
        return self.respond(200, f"<h1>{title}</h1><img src=/files/{number}>")

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if self.path == "/in":
            assert dict(parse_qsl(body.decode())) == {"u": "tester", "p": PASSWORD}
            return self.respond(303, "", {"Location": "/", "Set-Cookie": "session=1"})
        message = email.message_from_bytes(f"Content-Type: {self.headers['Content-Type']}\r\n\r\n".encode() + body)
        title, photo = message.get_payload()
        self.server.photos.append((title.get_payload(), photo.get_payload(decode=True)))
        return self.respond(303, "", {"Location": f"/photos/{99 + len(self.server.photos)}"})

    def respond(self, status, body, headers=None):
        self.send_response(status)
        for name, value in ({"Content-Type": "text/html"} | (headers or {})).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body if isinstance(body, bytes) else body.encode())

    def log_message(self, *_):
        pass


@pytest.fixture
def album():
    with ThreadingHTTPServer(("127.0.0.1", 0), Album) as server:
        server.photos = []
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.mark.slow
def test_a_recorded_upload_is_tried_at_once_and_leaves_only_its_journey(album, tmp_path, monkeypatch, capsys):
    def person(context):
        (page,) = context.pages
        page.fill("[name=u]", "tester")
        page.fill("[name=p]", PASSWORD)
        page.click("button")
        page.fill("[name=title]", "zebra4711")
        page.set_input_files("[name=photo]", tmp_path / "me.jpg")
        page.click("button")
        page.wait_for_selector("h1")
        page.wait_for_load_state()
        page.close()

    for folder in ("out", "temporary"):
        (tmp_path / folder).mkdir()
    (tmp_path / "me.jpg").write_bytes(os.urandom(5000))
    questions = []
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "temporary"))
    monkeypatch.setattr(browser, "record", partial(browser.record, use=person, headless=True))
    monkeypatch.setattr("chaos.commands.journey.at_terminal", lambda: True)
    monkeypatch.setattr("typer.confirm", lambda question, **_: not questions.append(question))
    url = f"http://127.0.0.1:{album.server_port}"
    assert cli.run(["journey", url, "--marker=zebra4711", f"--out={tmp_path / 'out'}"]) == 0
    assert questions == [f"Try it now? That writes twice to {url}."]
    assert "The journey proves itself." in capsys.readouterr().out
    (journey,) = (tmp_path / "out").iterdir()
    assert yaml.safe_load(journey.read_text())["read"]["get"] == "/files/{id}"
    assert ("horse" in journey.read_text(), list((tmp_path / "temporary").iterdir())) == (False, [])
