"""A generated application in memory, on a virtual clock, and the journey that is made from a recording of it."""

import json
import sys
from contextlib import contextmanager
from email.message import Message
from random import Random
from urllib.parse import urlencode

import pytest

from blackstart._shared.timekeeping import Timekeeper, kept_by
from loadgen.journey.answers import Answer
from loadgen.journey.generators.from_recording import journeys_of
from loadgen.journey.generators.recording import read_recording
from loadgen.journey.site import Site
from tests.helpers.applications.application import JOB_S, PASSWORD, Application, ResponseLost, StoreDown

HOST = "http://localhost:8000"
SOURCE = "shop.journey.yaml"
VARIABLES = {"APP_USER": "tester", "APP_PASSWORD": PASSWORD}
MARKER = "zebra4711"
REQUEST_S = 0.002
UNSYNCED_S = 1.5
LOST_SHARE = 0.3
WITHIN = "6s"
"""Longer than the store is ever down."""
ON_THE_VIRTUAL_CLOCK = ("loadgen.journey.", "canaries.", "reports.rundir.clock")


class Clock(Timekeeper):
    """Stands in for the module ``time``. No two readings are the same."""

    def __init__(self):
        self._now_s = 1e6

    def time(self):
        self._now_s += 1e-6
        return self._now_s

    monotonic = time

    wall_s = time

    def boot_ns(self):
        return round(self.time() * 1e9)

    def map(self, function, items, workers):
        return map(function, items)

    def sleep(self, seconds):
        self._now_s += max(0.0, seconds)


class MemoryStore:
    def __init__(self, traits, clock, seed):
        self.rows = {}
        self.is_down = False
        self.lost_share = 0.0
        """Of its responses."""
        self._traits = traits
        self._clock = clock
        self._random = Random(seed)
        self._inserted_s = {}

    def insert(self, note, key):
        self._receive()
        key = key or str(1000 + len(self.rows if self._traits.reuses_ids else self._inserted_s))
        self.rows[key] = note
        self._inserted_s[key] = self._clock.time()
        return self._respond(key)

    def get(self, key):
        self._receive()
        return self._respond(self.rows.get(key))

    def all(self):
        self._receive()
        return self._respond(list(self.rows.items()))

    def crash(self):
        self.is_down = True
        if self._traits.flaw == "loses":
            synced_s = self._clock.time() - UNSYNCED_S
            self.rows = {key: note for key, note in self.rows.items() if self._inserted_s[key] < synced_s}

    def _receive(self):
        if self.is_down:
            raise StoreDown

    def _respond(self, result):
        if self._random.random() < self.lost_share:
            raise ResponseLost
        return result


class World:
    def __init__(self, traits, seed=0):
        self.traits = traits
        self.seed = seed
        self.clock = Clock()
        self.store = MemoryStore(traits, self.clock, seed)
        self.application = Application(traits, self.store, {}, self.clock.time)

    def strike(self, fault):
        self.application.work()
        if fault == "response-lost":
            self.store.lost_share = LOST_SHARE
        else:
            self.store.crash()

    def heal(self):
        self.store.is_down, self.store.lost_share = False, 0.0

    @contextmanager
    def connected(self):
        """Within the block, the product sends its requests here, one after the other, and goes by this clock."""
        with pytest.MonkeyPatch.context() as patch, kept_by(self.clock):
            for name, module in list(sys.modules.items()):
                if name.startswith(ON_THE_VIRTUAL_CLOCK) and hasattr(module, "time"):
                    patch.setattr(module, "time", self.clock)
            patch.setattr(Site, "send", self._send)
            yield

    def _send(self, request):
        self.clock.sleep(REQUEST_S)
        body = (request.body or b"").decode()
        status, fields, text = self.application.handle(request.method, request.url, request.headers, body)
        headers = Message()
        for name, value in fields.items():
            headers[name] = value
        return Answer(request.url, status, headers, text, fields.get("Location", ""))

    def shows_damage(self):
        """Whether any request could now reveal a lost or doubled write."""
        self.clock.sleep(JOB_S)  # a write that still waits for the background is not lost
        self.application.work()
        notes = list(self.store.rows.values())
        lost = {note: key for note, key in self.application.confirmed.items() if note not in notes}
        if self.traits.listing in ("all", "pages", "search"):
            return bool(lost) or len(set(notes)) < len(notes)
        return any(self.application.cache.get(key) != note for note, key in lost.items())


def journey_for(traits, within=WITHIN):
    """The text of the journey that a user gets from a recording."""
    draft, *_ = journeys_of(read_recording(_Browser(World(traits)).record(), "shop.har"), MARKER, "shop.har")
    if traits.background:  # a recording cannot show that, so the journey's proof asks the user for it
        draft.document["read"]["within"] = within
    return draft.text()


class _Browser:
    def __init__(self, world):
        self._world = world
        self._headers = {}
        self._entries = []

    def record(self):
        """A HAR file of signing in, saving an order, looking at the list, and opening the order."""
        world = self._world
        world.store.insert("an earlier order", None)
        if world.traits.login:
            self._send("POST", "/login", {"user": "tester", "password": PASSWORD})
        if world.traits.shape == "update":
            self._send("PATCH", "/profile", {"note": MARKER})
            self._send("GET", "/profile")
            return json.dumps({"log": {"entries": self._entries}})
        self._save()
        key, search = world.application.confirmed[MARKER], {"q": MARKER} if world.traits.listing == "search" else {}
        if world.traits.listing:
            self._look("/orders?" + urlencode(search), "query($q: String) { orders(q: $q) { id note } }", search)
        self._look(f"/orders/{key}", "query($id: ID!) { order(id: $id) { note } }", {"id": key})
        return json.dumps({"log": {"entries": self._entries}})

    def _save(self):
        shape, note = self._world.traits.shape, {"note": MARKER}
        if shape == "graphql":
            self._send("POST", "/graphql", {"query": "mutation($note: String) { add(note: $note) }", "variables": note})
        elif shape == "cart":
            cart = json.loads(self._send("POST", "/carts"))["cartId"]
            self._send("POST", f"/carts/{cart}/items", {"sku": 7})
            self._send("POST", f"/carts/{cart}/checkout", note)
        elif shape == "job":
            job = json.loads(self._send("POST", "/orders", note))["jobId"]
            self._send("GET", f"/jobs/{job}")
        else:
            self._send("POST", "/orders", note)

    def _look(self, path, query, variables):
        # A recording shows nothing of the pages of a list in GraphQL, so that has links like the others.
        if self._world.traits.shape == "graphql" and (variables or self._world.traits.listing != "pages"):
            self._send("POST", "/graphql", {"query": query, "variables": variables})
        else:
            self._send("GET", path.removesuffix("?"))

    def _send(self, method, path, fields=None):
        self._world.clock.sleep(1)
        body = {"text": ""}
        if self._world.traits.shape == "upload" and path == "/orders" and fields:
            part = 'Content-Disposition: form-data; name="file"; filename="order.txt"'
            body = {"mimeType": "multipart/form-data; boundary=B", "text": f"--B\r\n{part}\r\n\r\n{MARKER}\r\n--B--"}
        elif fields and self._world.traits.style == "api":
            body = {"mimeType": "application/json", "text": json.dumps(fields)}
        elif fields:
            body = {"mimeType": "application/x-www-form-urlencoded", "text": urlencode(fields)}
        status, headers, text = self._world.application.handle(method, HOST + path, self._headers, body["text"])
        request = {"method": method, "url": HOST + path, "headers": _pairs(self._headers), "postData": body}
        response = {"status": status, "headers": _pairs(headers), "content": {"text": text}}
        self._entries.append({"request": request, "response": response})
        if "Set-Cookie" in headers:
            self._headers = {"cookie": headers["Set-Cookie"]}
        elif "access_token" in text:
            self._headers = {"authorization": f"Bearer {json.loads(text)['access_token']}"}
        return text


def _pairs(headers):
    return [{"name": name, "value": value} for name, value in headers.items()]
