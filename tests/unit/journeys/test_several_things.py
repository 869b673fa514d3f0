"""A recording gives a journey for each thing that it wrote and read."""

import json

import pytest
import yaml

from chaos import cli
from tests.helpers.in_process.recordings import entry

SAVE = entry("POST", "/notes", 201, sends={"note": "zebra4711"}, body={"id": 1})
OPEN = entry("GET", "/notes/1", body={"note": "zebra4711"})


def upload(path, status=201, **response):
    made = entry("POST", path, status, **response)
    params = [{"name": "file", "value": "", "fileName": "my plan.txt"}]
    made["request"]["postData"] = {"mimeType": "multipart/form-data; boundary=B", "params": params}
    return made


def download(path):
    return entry("GET", path, answers={"Content-Type": "application/octet-stream"})


@pytest.fixture
def journeys_from(tmp_path):
    def journeys_from(*entries):
        (tmp_path / "shop.har").write_text(json.dumps({"log": {"entries": entries}}))
        assert cli.run(["journey", str(tmp_path / "shop.har"), "--marker=zebra4711", f"--out={tmp_path}"]) == 0
        files = tmp_path.glob("*.journey.yaml")
        return {path.name.removesuffix(".journey.yaml"): yaml.safe_load(path.read_text()) for path in files}

    return journeys_from


def requests_of(journey):
    return [request.get("post") or request["get"] for request in (*journey["write"], journey["read"])]


@pytest.mark.parametrize(
    ("response", "url", "read", "capture"),
    [
        ({"body": {"url": "/media/a1.txt"}}, "/media/a1.txt", "{file}", {"file": {"json": "url"}}),
        ({"body": {"id": 7}}, "/files/7/content", "/files/{file}/content", {"file": {"json": "id"}}),
        ({}, "/media/my%20plan.txt", "/media/{value}.txt", None),
    ],
    ids=["link", "id", "name"],
)
@pytest.mark.parametrize("order", ["usod", "udso", "soud"])
def test_an_upload_and_its_download_get_a_journey(journeys_from, capsys, response, url, read, capture, order):
    steps = {"u": [upload("/files", **response)], "d": [download("/logo.png"), download(url)], "s": [SAVE], "o": [OPEN]}
    journeys = journeys_from(*(recorded for step in order for recorded in steps[step]))
    assert {name: requests_of(journey) for name, journey in journeys.items()} == {
        "shop": ["/notes", "/notes/{id}"],
        "shop-files": ["/files", read],
    }
    assert journeys["shop-files"]["write"][0].get("capture") == capture
    assert "/files" not in "".join(line for line in capsys.readouterr().out.splitlines() if line.startswith("left out"))


def test_a_file_that_the_main_write_attaches_is_read_after_that_write(journeys_from, capsys):
    save = entry("POST", "/notes", 201, sends={"note": "zebra4711", "fileId": 7}, body={"id": 1})
    journeys = journeys_from(upload("/files", body={"id": 7}), save, OPEN, download("/files/7"))
    (sent, _), read = journeys["shop-files"]["write"], journeys["shop-files"]["read"]
    (name,) = sent["capture"]
    assert read == {"get": f"/files/{{{name}}}"}
    assert requests_of(journeys["shop"])[-1].startswith("/notes/")
    assert "does not fetch" not in capsys.readouterr().out


def test_two_things_with_the_marker_and_the_same_id_each_get_their_own_read(journeys_from):
    task = entry("POST", "/tasks", 201, sends={"title": "zebra4711"}, body={"id": 1})
    journeys = journeys_from(SAVE, task, entry("GET", "/tasks/1", body={"title": "zebra4711"}), OPEN)
    assert {name: requests_of(journey) for name, journey in journeys.items()} == {
        "shop": ["/notes", "/notes/{id}"],
        "shop-tasks": ["/tasks", "/tasks/{id}"],
    }


def test_a_comment_is_written_to_a_new_note(journeys_from):
    comment = entry("POST", "/notes/1/comments", 201, sends={"text": "zebra4711"})
    journeys = journeys_from(SAVE, OPEN, comment, entry("GET", "/notes/1/comments", body=[{"text": "zebra4711"}]))
    assert requests_of(journeys["shop-comments"]) == ["/notes", "/notes/{id}/comments", "/notes/{id}/comments"]


@pytest.mark.parametrize(
    "entries",
    [
        [upload("/files", body={"id": 7}), SAVE, OPEN, download("/logo.png")],
        [download("/avatars/1"), upload("/files", body={"id": 1}), SAVE, OPEN, download("/avatars/1")],
        [SAVE, entry("POST", "/notes/1", sends={"note": "zebra4711!"}, body={"id": 1}), OPEN],
        [entry("POST", "/preview", sends={"note": "zebra4711"}, body="zebra4711"), SAVE, OPEN],
        [entry("POST", "/events", sends={"typed": "zebra4711"}, body={"id": 1}), SAVE, OPEN],
        [SAVE, entry("POST", "/notes/1/edit", sends={"note": "zebra4711!"}, body={"id": 1}), OPEN],
        [SAVE, entry("PATCH", "/notes/1", sends={"note": "zebra4711!"}, body={"id": 1}), OPEN],
        [SAVE, OPEN, entry("POST", "/notes", 201, sends={"note": "zebra4711"}, body={"id": 2})],
    ],
    ids=["never fetched", "an avatar", "edit in place", "preview", "analytics", "edit", "patch", "a second note"],
)
def test_a_write_without_a_read_of_its_own_gets_no_journey(journeys_from, entries):
    assert list(journeys_from(*entries)) == ["shop"]
