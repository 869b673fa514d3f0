"""An application with uploads, in memory and on a virtual clock, whose reads a test can break."""

import json
from email.message import Message

from blackstart._shared.timekeeping import Timekeeper
from loadgen.journey.answers import Answer
from loadgen.journey.site import Site
from loadgen.recorder import Orders
from reports.rundir.clock import boot_s

JOURNEY = """
write: {post: /files, json: {text: "{value}"}, capture: {id: {json: id}}}
read: {get: "/files/{id}"}
"""


class Clock(Timekeeper):
    """Time passes only by sleeping, and concurrent work is done in turn."""

    now_ns = 10**15

    def boot_ns(self):
        self.now_ns += 1000
        return self.now_ns

    def sleep(self, seconds):
        self.now_ns += round(seconds * 1e9)

    def map(self, function, items, workers):
        return map(function, items)


class Uploads(Site):
    def __init__(self, clock):
        super().__init__(lambda: Orders(run="", nodes=[], host="http://localhost"))
        self.clock = clock
        self.rows = []
        self.reads = 0
        self.takes_writes = True
        self.error_for = lambda number: None
        """The status with which the read of a file fails, if it does."""
        self.delays_s = {}
        """By file, how long it takes to appear."""
        self._appears_s = []

    def send(self, request):
        self.clock.sleep(0.01)
        status, body = self._answer(request)
        return Answer(request.url, status, Message(), json.dumps(body), "")

    def _answer(self, request):
        if request.method == "POST":
            if not self.takes_writes:
                return 500, {}
            number = len(self.rows)
            self.rows.append({"id": number, "text": json.loads(request.body)["text"]})
            self._appears_s.append(boot_s() + self.delays_s.get(number, 0))
            return 201, {"id": number}
        if request.url.endswith("/files"):
            return 200, self.rows
        number = int(request.url.rpartition("/")[2])
        self.reads += 1
        is_there = boot_s() >= self._appears_s[number]
        if status := self.error_for(number):
            return status, {}
        return (200, self.rows[number]) if is_there else (404, {})
