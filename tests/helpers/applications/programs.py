"""The programs of a generated shop's containers in memory."""

import itertools
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from urllib.parse import urlsplit

from blackstart._shared import timekeeping
from reports.rundir.clock import boot_s
from tests.helpers.applications.application import Application, ResponseLost, StoreDown
from tests.helpers.applications.deployment import DATABASE_PORT, PORT
from tests.helpers.memory.engine import AnswerLost, DiskFull, NoAnswer, Program

REQUEST_S = 0.002
"""Of processor time."""
STORE_TIMEOUT_S = 2.0
BACKLOG_S = 2.0
"""With more, a shop is overloaded."""
SERVING = ContextVar("the program that serves this request")


class Unreadable(Exception):
    """A row is there, but not what its note is made from."""


class Shop:
    """What all containers of one deployed shop share. ``programs`` are those of its images."""

    def __init__(self, deployment, application=None, **programs):
        self.deployment = deployment
        self.flaw = deployment.flaw
        self.programs = {}
        for name, program in (
            {"web": Web, "mongo": Database, "worker": Worker, "migrate": Migration} | programs
        ).items():
            for release in (1, 2):
                self.programs[f"{name}:{release}"] = _maker(program, self, release)
        self._new_application = application or QueueingApplication
        self.application = self.data = None
        self.broken = set()
        """What a drill's fault has broken."""

    @classmethod
    def where(cls, **classes):
        """Makes shops with another class for the ``application``, or for the programs of some images."""
        return partial(cls, **classes)

    def begin_anew(self, data):
        """Its queue of jobs, its carts and its cache go with the database's disk."""
        self.data = data
        self.application = self._new_application(self.deployment.traits, Store(), {}, timekeeping.wall_s)


def _maker(program, shop, release):
    return lambda container: program(container, shop, release)


class QueueingApplication(Application):
    """One request at a time works off the jobs."""

    is_working = False

    def work(self):
        if self.is_working:
            return
        self.is_working = True
        try:
            super().work()
        finally:
            self.is_working = False

    def _save(self, note):
        if "writes" in SERVING.get().shop.broken:
            raise StoreDown
        return super()._save(note)


class ShopProgram(Program):
    def __init__(self, container, shop, release):
        super().__init__(container)
        self.shop, self.deployment, self.flaw, self.release = shop, shop.deployment, shop.flaw, release


class Database(ShopProgram):
    """Each row is a file. Its content is the note, with the key and the release that have written it."""

    port = DATABASE_PORT

    def __init__(self, container, shop, release):
        super().__init__(container, shop, release)
        self.start_s = shop.deployment.start_s
        self._disk = container.disks["/data"]
        if shop.data is not self._disk:
            shop.begin_anew(self._disk)
        if not self._disk.files:
            for path, content in {"schema": "0", "jobs": "none", "rows/1": "an earlier order;;1"}.items():
                container.write(f"/data/{path}", content)

    def insert(self, content, key):
        if key is None:
            reuses_ids = self.deployment.traits.reuses_ids
            key = str(1000 + len(self._disk.files) if reuses_ids else 1000 + next(self.engine.numbers))
        self.container.write(f"/data/rows/{key}", content, syncs=self.flaw != "loses")
        return key

    def get(self, key):
        return self.container.read(f"/data/rows/{key}")

    def all(self):
        return [(path[6:], file.content) for path, file in self._disk.files.items() if path.startswith("/rows/")]

    def schema(self):
        return self.container.read("/data/schema")

    def command(self, verb, *parts):
        if verb == "break":
            self.shop.broken = set(parts)
        else:
            self.shop.broken = set()


class Migration(ShopProgram):
    def run(self):
        while True:
            with suppress(NoAnswer):
                self.call("db", self._migrate)
                return 0
            self.sleep(0.5)

    def _migrate(self, database):
        if database.schema() != "0" and self.release > int(database.schema() or 0):
            database.container.write("/data/migrated", "yes")
        database.container.write("/data/schema", str(max(self.release, int(database.schema() or 0))))


class Worker(ShopProgram):
    """It polls the database. Its loop may die, and leave its process running."""

    def run(self):
        has_connected = False
        while True:
            try:
                if not self.call("db", self._can_work, STORE_TIMEOUT_S):
                    self.container.print("error: cannot take jobs")
                    return
                has_connected = True
            except NoAnswer:
                if has_connected and self.flaw == "worker-dies":
                    return
            self.sleep(0.4)

    def _can_work(self, database):
        if self.flaw == "new-worker-fails-on-old-data" and self.release == 2:
            return database.container.read("/data/old") is None
        return database.container.read("/data/jobs") is not None


class Web(ShopProgram):
    port = PORT
    speaks_http = True

    def __init__(self, container, shop, release):
        super().__init__(container, shop, release)
        self.has_lost_its_store = self.was_overloaded = False
        self._free_at_s = 0.0
        self._database = self._schema = None
        """The database's process and schema when this one first reached it."""
        self._pages_served = itertools.count()
        self._was_struck = container.exit_code != 0
        if shop.application is not None and not self.deployment.traits.cache_outlasts_restart:
            shop.application.cache.clear()

    def run(self):
        container = self.container
        container.print("Starting the shop")
        if self.deployment.has_key and container.read("/config/key") is None:
            container.write("/config/key", f"key{next(self.engine.numbers)}")
        if self.deployment.has_settings and container.read("/settings/site") is None:
            container.write("/settings/site", f"site{next(self.engine.numbers)}")
        SERVING.set(self)
        while self.deployment.traits.background and not self.deployment.queue:
            self.sleep(0.2)
            with suppress(StoreDown):
                self.shop.application.work()

    def check_takes_too_long(self):
        return self.deployment.health_check == "slow" and self.engine.is_busy and self._was_struck

    # Requests.

    def handle(self, method, url, headers, body):
        self._wait_for_the_processor()
        path = urlsplit(url).path
        serving = SERVING.set(self)
        try:
            if path == "/" and self.deployment.broken_pages:
                return _html("".join(f'<a href="{page}">more</a>' for page in page_paths(self.deployment)))
            if path.startswith(("/page/", "/gone/")):
                return self._page(path)
            return self.shop.application.handle(method, url, headers, body)
        except Unreadable as error:
            self.container.print(f"error: {error}")
            return 500, {}, ""
        finally:
            SERVING.reset(serving)

    def _wait_for_the_processor(self):
        """It serves one request at a time, also those whose clients have gone."""
        container, now_s = self.container, boot_s()
        backlog_s = max(0.0, self._free_at_s - now_s)
        if backlog_s > BACKLOG_S:
            self.was_overloaded = True
            if self.flaw == "exits-in-a-surge":
                container.end(137)
        work_s = REQUEST_S * (2 if self.flaw == "stays-overloaded" and backlog_s > BACKLOG_S else 1)
        container.processor_s += work_s
        self._free_at_s = now_s + backlog_s + work_s / container.processor_share
        has_hiccup = self.engine.is_busy and self.engine.random.random() < 0.02
        self.sleep(self._free_at_s - now_s + 0.4 * has_hiccup)

    def _page(self, path):
        if path.startswith("/gone/"):
            return 404, {}, ""
        number, turn = int(path.removeprefix("/page/")), next(self._pages_served)
        try:
            has_old_data = self.ask(lambda database: database.container.read("/data/old"))
        except StoreDown:
            return 503, {}, ""
        flaw = self.flaw if self.has_lost_its_store else ""
        is_broken_by_data = self.flaw == "new-release-breaks-one-route" and self.release == 2 and has_old_data
        is_broken_by_surge = self.flaw == "one-route-dies-in-a-surge" and self.was_overloaded
        if number == 5 and (flaw == "one-route-stays-dead" or is_broken_by_data or is_broken_by_surge):
            return 500, {}, ""
        if turn % 13 == 0 and (flaw == "some-errors-stay" or "some" in self.shop.broken):
            return 500, {}, ""
        if number == 5 and (flaw == "one-route-stays-slow" or "speed" in self.shop.broken):
            self.sleep(8)
        if flaw == "hangs-and-then-times-out" and turn % 13 % 4:
            self.sleep(60)
        if self.flaw == "four-times-as-slow":
            self.sleep(0.4 if flaw else 0.1)
        elif number == 11:
            self.sleep(1)
        if self.engine.random.random() < self.deployment.stray_share:
            return 502, {}, ""
        return _html("A page")

    # Its store.

    def ask(self, work):
        """Raises :class:`StoreDown`."""
        timeout_s = None if self.flaw.startswith("hangs") else STORE_TIMEOUT_S
        began_s = boot_s()
        try:
            if "reads" in self.shop.broken:
                raise StoreDown
            return self.call("db", lambda database: self._on(database, work), timeout_s)
        except AnswerLost:
            raise ResponseLost from None
        except (NoAnswer, DiskFull):
            self._lose_the_store()
            raise StoreDown from None
        finally:
            self.has_lost_its_store |= boot_s() - began_s > 2 * STORE_TIMEOUT_S

    def _lose_the_store(self):
        if self._database is None:
            return  # it has only started before the database
        self.has_lost_its_store = True
        if self.flaw == "exits-without-its-store":
            self.container.end(1)

    def _on(self, database, work):
        if self._database is None:
            self._database, self._schema = database, database.schema()
        if self.release == 1:
            database.container.write("/data/old", "yes")
        has_old_connection = self._database is not database
        if has_old_connection and self.flaw == "never-reconnects":
            raise NoAnswer
        if self._database.container is not database.container and self.flaw == "never-reconnects-to-a-new-store":
            raise NoAnswer
        # A restart would add the column again.
        if self.flaw == "migration-drops-a-column" and self.release == 1 and database.schema() != self._schema:
            self.container.print("error: no such column: legacy")
            raise NoAnswer
        return work(database)

    def save(self, note, key):
        row = self.row_for(note)
        return self.ask(lambda database: database.insert(row, key))

    def row_for(self, note):
        """Its upload is saved first."""
        if self.deployment.uploads:
            self._save_upload(note)
        return f"{note};{self.container.read('/config/key') or ''};{self.release}"

    def _save_upload(self, note):
        disk, _ = self.container.place_of("/uploads")
        if disk.is_full():
            raise StoreDown
        self.sleep(0.003)
        try:
            self.container.write(f"/uploads/{note}", note, syncs=self.flaw != "uploads-are-not-synced")
        except DiskFull:
            if self.flaw != "ignores-a-disk-that-fills":
                raise StoreDown from None

    def note_in(self, row, *, opens_its_file):
        note, key, release = row.split(";")
        if self.flaw == "old-release-cannot-read-new-rows" and int(release) > self.release:
            return "garbled"
        if key and key != self.container.read("/config/key"):
            return "garbled"
        is_of_a_user = note != "an earlier order"
        if opens_its_file and is_of_a_user and self.deployment.uploads and not self.container.read(f"/uploads/{note}"):
            raise Unreadable(f"cannot open /uploads/{note}")
        return note


class Store:
    """The application's store, by way of the program that serves the present request."""

    def insert(self, note, key):
        return SERVING.get().save(note, key)

    def get(self, key):
        web = SERVING.get()
        row = web.ask(lambda database: database.get(key))
        return row and web.note_in(row, opens_its_file=True)

    def all(self):
        web = SERVING.get()
        return [(key, web.note_in(row, opens_its_file=False)) for key, row in web.ask(Database.all)]


def page_paths(deployment):
    broken = [f"/gone/{number}" for number in range(deployment.broken_pages)]
    return [*broken, *(f"/page/{number}" for number in range(deployment.pages))]


def _html(text):
    return 200, {"Content-Type": "text/html"}, f"<html><body>{text}</body></html>"
