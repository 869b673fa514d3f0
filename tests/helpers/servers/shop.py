"""A small application with an API and with forms, whose storage and sessions a test can take away."""

import html
import json
import secrets
import threading
from http.cookies import SimpleCookie
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

PASSWORD = "s3cret {value} & ${HOME}"
PAGE = 3
API = """
headers: {Authorization: "Bearer {token}"}
login:
  post: /api/session
  json: {password: "${PASSWORD}"}
  capture: {token: {json: token}}
write:
  post: /api/orders
  json: {note: "{value}"}
  capture: {id: {json: id}}
read: {get: "/api/orders/{id}"}
list: {get: /api/orders, items: results}
delete: {delete: "/api/orders/{id}"}
"""
UPDATE = (
    API.partition("write:")[0] + 'write: {patch: /api/profile, json: {note: "{value}"}}\nread: {get: /api/profile}\n'
)
"""The profile shows the latest order."""
FORMS = """
login:
  - {get: /start, capture: {csrf: {html: "input[name=csrf]"}}}
  - {post: /login, form: {password: "${PASSWORD}", csrf: "{csrf}"}}
write:
  - {get: /new, capture: {fresh: {html: "input[name=csrf]"}}}
  - {post: /new, form: {note: {value}, csrf: "{fresh}"}, status: 303}
read: {get: /search, query: {q: {value}}, items: "#orders li"}
"""


class Shop(ThreadingHTTPServer):
    def __init__(self, address=("127.0.0.1", 0)):
        super().__init__(address, Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.orders = {}
        self.cache = {}
        """Orders that a read by id shows, whatever the storage has."""
        self.sessions = set()
        self.requests = []
        self.logins = 0
        self.has_one_session = False
        self.status = 0
        """Of every answer, if it is set."""
        self.save = self.store
        self.after_request = lambda: None
        self.lock = threading.RLock()

    def server_bind(self):
        self.socket.bind(self.server_address)  # without a lookup of its name, which may hang in a namespace
        self.server_port = self.socket.getsockname()[1]

    def store(self, note):
        """As in SQLite, the id of a lost row is given out again."""
        with self.lock:
            number = max(self.orders, default=0) + 1
            self.orders[number] = note
        return number

    def sign_in(self, password):
        if password != PASSWORD:
            return None
        self.logins += 1
        session = secrets.token_hex(12)
        if self.has_one_session:
            self.sessions.clear()
        self.sessions.add(session)
        return session


class Handler(BaseHTTPRequestHandler):
    def handle_any(self):
        url = urlsplit(self.path)
        self.query = dict(parse_qsl(url.query))
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        self.cookies = {name: morsel.value for name, morsel in SimpleCookie(self.headers.get("Cookie", "")).items()}
        self.server.requests.append((self.command, self.path, self.headers, self.body))
        with self.server.lock:
            if self.server.status:
                status, body, headers = self.server.status, "page not found", {}
            elif url.path.startswith("/api/"):
                status, value = self.api(url.path.removeprefix("/api"))
                body, headers = json.dumps(value), {"Content-Type": "application/json"}
            else:
                status, body, headers = self.page(url.path)
            self.server.after_request()
        self.send_response(status)
        for name, value in ({"Content-Type": "text/html"} | headers).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body.encode())

    do_GET = do_POST = do_PATCH = do_DELETE = handle_any

    def api(self, path):
        shop = self.server
        if path == "/session":
            token = shop.sign_in(json.loads(self.body)["password"])
            return (200, {"token": token}) if token else (401, {"error": f"wrong: {self.body}"})
        if self.headers.get("Authorization", "").removeprefix("Bearer ") not in shop.sessions:
            return 401, {}
        rows = [{"id": number, "note": note} for number, note in shop.orders.items()]
        if path == "/odd":
            return 200, rows[::2]
        if path == "/all":
            return 200, rows
        if path == "/latest":
            return 200, rows[-PAGE:]
        if path == "/profile":
            if self.command == "PATCH" and not shop.save(json.loads(self.body)["note"]):
                return 503, {}
            return 200, {"note": rows[-1]["note"] if rows else ""}
        if self.command == "POST":
            return 201, {"id": shop.save(json.loads(self.body)["note"])}
        if path == "/orders":
            page = int(self.query.get("page", 1))
            following = f"https://shop.invalid/api/orders?page={page + 1}" if page * PAGE < len(rows) else None
            return 200, {"results": rows[(page - 1) * PAGE : page * PAGE], "next": following, "cursor": page + 1}
        number = int(path.rpartition("/")[2])
        if self.command == "GET" and number in shop.cache:
            return 200, {"note": shop.cache[number]}
        if number not in shop.orders:
            return 404, {}
        return 200, {"note": shop.orders.pop(number) if self.command == "DELETE" else shop.orders[number]}

    def page(self, path):
        shop, form = self.server, dict(parse_qsl(self.body))
        if self.command == "GET" and path == "/start":
            return self.form("<input type=password name=password>")
        if self.command == "POST" and form.get("csrf") != self.cookies.get("csrf", "none"):
            return 403, "forged", {}
        if path == "/login":
            session = shop.sign_in(form["password"])
            return 303, "", {"Location": "/", "Set-Cookie": f"session={session}; Secure; Domain=shop.invalid"}
        if self.cookies.get("session") not in shop.sessions:
            return 303, "", {"Location": f"https://shop.invalid/start?next={path}"}
        if self.command == "POST":
            number = shop.save(form["note"])
            if number is False:
                return 303, "", {"Location": "/new"}
            return 303, "", {"Location": f"/orders/{number}", "Set-Cookie": f"saved={form['note']}"}
        if path == "/new":
            return self.form("<input name=note>")
        wanted = self.query.get("q", "")
        items = "".join(f"<li><a title={note}>{note}</a>" for note in shop.orders.values() if wanted in note)
        if items:
            items += f"<li><a href='?sort=date&q={html.escape(wanted)}'>Sort</a>"
        message = self.cookies.get("saved", "")
        return 200, f"<p>Saved {message}<h1>Results for {html.escape(wanted)}</h1><ul id=orders>{items}</ul>", {}

    def form(self, field):
        token = secrets.token_hex(12)
        return 200, f"<form>{field}<input type=hidden name=csrf value={token}></form>", {"Set-Cookie": f"csrf={token}"}

    def log_message(self, *_):
        pass
