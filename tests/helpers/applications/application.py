"""A family of small shops, which differ in all that stands between a write and its read.

To add a trait, give :class:`Traits` a field and ``CHOICES`` its values, and let :class:`Application` act on it. This
module needs only the standard library, because it also runs in containers.
"""

import json
import re
from dataclasses import dataclass
from random import Random
from urllib.parse import parse_qsl, urlsplit

PASSWORD = "open-sesame"
PAGE = 25
JOB_S = 0.4
TOKEN_S = 7


@dataclass(frozen=True)
class Traits:
    style: str = "api"
    """``api``, or a form that redirects to the new item or to the list."""
    shape: str = ""
    """Of an API: ``graphql``; a ``cart`` that is filled first; a ``job`` that tells the id; an ``upload``; or
    an ``update`` of a profile, which is not drawn, since canaries refuse it."""
    cache: str = ""
    """It is filled on ``reading`` an item, or already on ``writing``."""
    cache_outlasts_restart: bool = False
    errors: str = "503"
    """How it says that its store is down: ``503``, ``200``, or for a form by a ``redirect`` back."""
    missing: int = 404
    listing: str = "all"
    login: str = ""
    has_one_session: bool = False
    background: bool = False
    reuses_ids: bool = False
    flaw: str = ""
    """Its store ``loses`` the latest writes in a crash; it ``drops`` writes while its store is down; or it ``doubles``
    a write by trying it again."""


CHOICES = {
    "style": {"api": 2, "form-to-item": 1, "form-to-list": 1},
    "shape": {"": 2, "graphql": 1, "cart": 1, "job": 1, "upload": 1},
    "cache": {"": 1, "reading": 1, "writing": 1},
    "cache_outlasts_restart": {False: 3, True: 1},
    "errors": {"503": 1, "200": 1, "redirect": 1},
    "missing": {404: 2, 403: 1, 500: 1},
    "listing": {"all": 6, "pages": 6, "search": 6, "latest": 1, "": 1},
    "login": {"": 1, "lasts": 1, "expires": 1},
    "has_one_session": {False: 3, True: 1},
    "background": {False: 3, True: 1},
    "reuses_ids": {False: 1, True: 1},
    "flaw": {"": 3, "loses": 1, "drops": 1, "doubles": 1},
}
"""The values of each trait, with their weights."""


def drawn_from(choices, seed):
    # Each trait has its own generator, so that a new one leaves the others of a seed as they are.
    drawn = {}
    for name, weights in choices.items():
        (drawn[name],) = Random(f"{seed}/{name}").choices(list(weights), list(weights.values()))
    return drawn


def draw(seed):
    drawn = drawn_from(CHOICES, seed)
    if drawn["style"] != "api":
        drawn["shape"] = ""
    drawn["background"] |= drawn["shape"] == "job"
    return Traits(**drawn)


class StoreDown(Exception):
    pass


class ResponseLost(StoreDown):
    """The store may have done what it was asked."""


class Application:
    """``store`` has ``insert(note, id=None)``, ``get(id)`` and ``all()``; ``cache`` is a mapping."""

    def __init__(self, traits, store, cache, now):
        self.traits = traits
        self.store = store
        self.cache = cache
        self.confirmed = {}
        """The id of each note that it has called saved."""
        self._now = now
        self._jobs = []
        self._filled_carts = set()
        self._latest_token = ""

    def handle(self, method, url, headers, body):
        """Returns the status, the headers and the text of the response."""
        self.work()
        parts = urlsplit(url)
        fields = dict(parse_qsl(parts.query or body))
        if body.startswith("{"):
            fields = json.loads(body)
        if parts.path == "/":
            return self._page(200, {}, "Shop")
        if parts.path == "/login":
            return self._log_in(fields)
        if not self._is_signed_in(headers):
            return self._page(401, {}, "") if self.traits.style == "api" else _redirect("/login")
        try:
            if parts.path == "/graphql":
                return self._graphql(fields["query"], fields["variables"])
            if parts.path == "/profile":
                return self._profile(fields.get("note"))
            if parts.path.startswith("/carts"):
                return self._cart(parts.path.split("/")[2:], fields)
            if parts.path.startswith("/jobs/"):
                return self._job(parts.path.removeprefix("/jobs/job-"))
            if method == "POST" and self.traits.shape == "upload":
                return self._save(re.search(r"filename=.*?\r\n\r\n(.*?)\r\n--", body, re.DOTALL)[1])
            if method == "POST":
                return self._save(fields["note"])
            if parts.path == "/orders":
                return self._list(fields)
            return self._item(parts.path.rpartition("/")[2])
        except StoreDown:
            return self._error(method)

    def work(self):
        """Do the jobs that are due. They wait in a queue that never fails."""
        while self._jobs and self._jobs[0][0] <= self._now():
            _, note, key = self._jobs[0]
            try:
                self._insert(note, key)
            except ResponseLost:
                continue
            except StoreDown:
                return
            del self._jobs[0]

    def _log_in(self, fields):
        if fields.get("password") != PASSWORD:
            return self._page(200, {}, "<input type=password name=password>")
        token = self._latest_token = f"session-since-{round(1000 * self._now()):016}"
        if self.traits.style == "api":
            return self._page(200, {"access_token": token}, "")
        return 303, {"Location": "/", "Set-Cookie": f"session={token}"}, ""

    def _is_signed_in(self, headers):
        if not self.traits.login:
            return True
        _, has_token, since_ms = headers.get("authorization", headers.get("cookie", "")).partition("session-since-")
        if not has_token or (self.traits.has_one_session and not self._latest_token.endswith(since_ms)):
            return False
        return self.traits.login == "lasts" or self._now() < int(since_ms) / 1000 + TOKEN_S

    def _graphql(self, query, variables):
        if query.startswith("mutation"):
            return self._save(variables["note"])
        return self._item(variables["id"]) if "id" in variables else self._list(variables)

    def _profile(self, note):
        """It shows the latest row."""
        if note is not None:
            self.confirmed[note] = self._insert(note, None)
            self.cache.pop("profile", None)
            if self.traits.cache == "writing":
                self.cache["profile"] = note
            return self._page(200, {}, "")
        note = self.cache.get("profile") or ["", *(note for _, note in self.store.all())][-1]
        if self.traits.cache:
            self.cache["profile"] = note
        return self._page(200, {"note": note}, "")

    def _cart(self, path, fields):
        if not path:
            return self._page(201, {"cartId": self._own_id()}, "")
        cart, step = path
        if step == "items":
            self._filled_carts.add(cart)
            return self._page(201, {}, "")
        return self._save(fields["note"]) if cart in self._filled_carts else self._page(422, {}, "")

    def _job(self, key):
        return self._page(200, {"state": "running"} if self._is_waiting(key) else {"state": "done", "orderId": key}, "")

    def _is_waiting(self, key):
        return any(key == waiting for _, _, waiting in self._jobs)

    def _defer(self, note, key):
        self._jobs.append((self._now() + JOB_S, note, key))

    def _save(self, note):
        if self.traits.background:
            key = self._own_id()
            self._defer(note, key)
        else:
            key = self._insert(note, None)
        if self.traits.cache == "writing":
            self.cache[key] = note
        self.confirmed[note] = key
        if self.traits.shape == "job":
            return self._page(202, {"jobId": f"job-{key}"}, "")
        if self.traits.style == "api":
            return self._page(200, {"id": key}, "")
        if self.traits.style == "form-to-list" and self.traits.listing and not self.traits.background:
            return _redirect("/orders")
        return _redirect(f"/orders/{key}")

    def _own_id(self):
        return str(round(1e6 * self._now()))

    def _insert(self, note, key):
        try:
            return self.store.insert(note, key)
        except StoreDown as error:
            if self.traits.flaw == "drops":
                return key or self._own_id()
            if self.traits.flaw == "doubles" and isinstance(error, ResponseLost):
                return self.store.insert(note, None)
            raise

    def _item(self, key):
        note = self.cache.get(key) or self.store.get(key)
        if note is None:
            return self._page(self.traits.missing, {}, "Sorry")
        if self.traits.cache:
            self.cache[key] = note
        return self._page(200, {"id": key, "note": note}, f"<h1>{note}</h1>")

    def _rows(self):
        return self.store.all()

    def _list(self, query):
        wanted, page = query.get("q", ""), int(query.get("page", 1))
        rows = [(key, note) for key, note in reversed(self._rows()) if wanted in note]
        has_more = self.traits.listing == "pages" and len(rows) > page * PAGE
        if self.traits.listing != "all":
            rows = rows[(page - 1) * PAGE : page * PAGE]
        document = {"results": [{"id": key, "note": note} for key, note in rows]}
        html = "<ul>" + "".join(f'<li><a href="/orders/{key}">{note}</a></li>' for key, note in rows) + "</ul>"
        if has_more:
            document["next"] = f"/orders?page={page + 1}"
            html += f'<a rel="next" href="{document["next"]}">Older</a>'
        return self._page(200, document, html)

    def _error(self, method):
        if self.traits.errors == "redirect" and method == "POST" and self.traits.style != "api":
            return _redirect("/orders/new")
        status = 200 if self.traits.errors == "200" else 503
        return self._page(status, {"error": "try again later"}, '<p class="error">Try again later</p>')

    def _page(self, status, document, html):
        if self.traits.style == "api":
            return status, {"Content-Type": "application/json"}, json.dumps(document)
        return status, {"Content-Type": "text/html"}, f"<html><body>{html}</body></html>"


def _redirect(path):
    return 303, {"Location": path}, ""
