"""A generated shop that confirms an order at once, and has a worker take it from a queue and store it."""

import math
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

from blackstart._shared import timekeeping
from reports.rundir.clock import boot_s
from tests.helpers.applications.application import Application, StoreDown, Traits
from tests.helpers.applications.deployment import DATABASE_PORT, Deployment
from tests.helpers.applications.programs import SERVING, STORE_TIMEOUT_S, Shop, ShopProgram
from tests.helpers.memory.engine import DiskFull, NoAnswer, ProcessEnded

POLL_S = 0.5
JOBS_A_SECOND = 60
"""A worker does enough jobs at once for that, which is more than an audit sends."""


@dataclass(frozen=True)
class WithQueue(Deployment):
    """With the defaults of most libraries."""

    traits: Traits = Traits(background=True)  # noqa: RUF009
    queue: str = "queue"
    acknowledges_late: bool = False

    def careful(self):
        return replace(self, acknowledges_late=True)


class Jobs(dict):
    """Those of one kind of worker: by id, the row and until when a worker has it. No fault loses any."""

    def put(self, key, row):
        self[key] = row, 0.0

    def first_free(self):
        now_s = boot_s()
        return next((key for key, (_, taken_until_s) in self.items() if taken_until_s <= now_s), None)


class Queue(ShopProgram):
    port = DATABASE_PORT


class Confirming(Application):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.queues = {"worker": Jobs(), "mailer": Jobs()}

    def _defer(self, note, key):
        web = SERVING.get()
        if "writes" in web.shop.broken:
            raise StoreDown
        row = web.row_for(note)

        def put(_):
            for name in web.deployment.queue_workers():
                self.queues[name].put(key, row)
            web.engine.changed.notify_all()

        try:
            web.call(web.deployment.queue, put, STORE_TIMEOUT_S)
        except NoAnswer:
            raise StoreDown from None

    def _is_waiting(self, key):
        return key in self.queues["worker"]

    def _rows(self):
        rows = super()._rows()
        if not SERVING.get().deployment.lists_waiting_orders:
            return rows
        stored = {key for key, _ in rows}
        return [*rows, *((key, note) for note, key in self.confirmed.items() if key not in stored)]


class QueueWorker(ShopProgram):
    """Without a flaw, it acknowledges only a job that is done, and can do a job twice without harm."""

    def __init__(self, container, shop, release):
        super().__init__(container, shop, release)
        self._held = []
        self._slots = math.ceil(JOBS_A_SECOND * self.deployment.job_s)
        self._acknowledges_early = self.flaw == "job-dies-in-a-crash" or not self.deployment.acknowledges_late

    @property
    def _jobs(self):
        return self.shop.application.queues[self.container.service]

    def run(self):
        while True:
            self.engine.wait_until(self._can_begin, POLL_S)
            self.sleep(0)
            try:
                if self._has_room() and (job := self._ask_the_queue(self._take)):
                    self._held.append(job)
                    timekeeping.start(partial(self._hold, job), "job")
                elif self.deployment.sends_heartbeats:
                    self._ask_the_queue(lambda: None)
            except NoAnswer:
                self.sleep(POLL_S / 5)

    def _has_room(self):
        return len(self._held) < self._slots and "jobs" not in self.shop.broken

    def _can_begin(self):
        return self._has_room() and self._jobs.first_free() is not None

    def _ask_the_queue(self, work):
        return self.call(self.deployment.queue, lambda _: work(), STORE_TIMEOUT_S)

    def _take(self):
        if (key := self._jobs.first_free()) is None:
            return None
        row, _ = self._jobs[key]
        self._jobs[key] = row, boot_s() + self.deployment.lease_s
        if self._acknowledges_early:
            del self._jobs[key]
        return key, row

    def _hold(self, job):
        with suppress(NoAnswer, ProcessEnded):
            self._do(*job)
        self._held.remove(job)
        self.engine.changed.notify_all()

    def _do(self, key, row):
        self.sleep(self.deployment.job_s)
        began_s = boot_s()
        try:
            self.call("db", lambda database: self._store(database, key, row), STORE_TIMEOUT_S)
        except (NoAnswer, DiskFull) as error:
            if self.flaw == "job-has-no-timeout" and boot_s() - began_s > STORE_TIMEOUT_S / 2:
                self.engine.wait_until(lambda: self.container.program is not self)
            self.container.print(f"error: a job has failed: {error}")
            if self.flaw == "job-dies-in-a-crash":
                self._ask_the_queue(lambda: self._jobs.put(key, row))
            if self.flaw != "job-is-never-tried-again":
                return
        self._ask_the_queue(lambda: self._jobs.pop(key, None))

    def _store(self, database, key, row):
        is_another_row = self.flaw == "job-is-not-idempotent" and database.get(key)
        database.insert(row, None if is_another_row else key)

    def stopping(self):
        for key, row in self._held:
            if self.flaw == "job-dies-at-a-stop":
                self._jobs.pop(key, None)
            elif self.deployment.acknowledges_late:
                self._jobs.put(key, row)


class Mailer(QueueWorker):
    """It has a job for each order too, which uses the database, and which no journey awaits."""

    def __init__(self, container, shop, release):
        super().__init__(container, shop, release)
        self.flaw, self._acknowledges_early = "", False

    def _store(self, database, key, row):
        database.get(key)


QUEUEING = Shop.where(application=Confirming, kafka=Queue, worker=QueueWorker, mailer=Mailer)
