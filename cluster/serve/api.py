"""The HTTP control API of an embedded cluster: its nodes and faults.

``docs/control-api.yaml`` describes it for other languages.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any
from urllib.parse import unquote

import msgspec

from blackstart._shared.prometheus import CONTENT_TYPE
from blackstart.errors import BlackstartError, InputError
from cluster.admin.tables import Table
from cluster.embedded.web import Text
from cluster.serve.answers import UnknownAnswer, WantedAnswer

if TYPE_CHECKING:
    from cluster.embedded.web import WaitingRequest
    from cluster.serve.ad_hoc import FaultsByHand
    from cluster.serve.service import Service

Answer = tuple[int, Any]


class Declaration(msgspec.Struct, forbid_unknown_fields=True):
    default: bool = False


class Expiry(msgspec.Struct, forbid_unknown_fields=True):
    now: float


ROUTES = (
    "GET /", "GET /metrics", "GET /faults", "POST /faults", "DELETE /faults",
    "GET /faults/{id}", "DELETE /faults/{id}",
    "GET /api-faults", "POST /api-faults", "DELETE /api-faults", "DELETE /api-faults/{id}",
    "POST /accounts/{access_key}/check", "DELETE /accounts/{access_key}", "POST /nodes",
    "PUT /accounts/{access_key}", "GET /accounts/{access_key}/calls", "DELETE /accounts/{access_key}/calls",
    "GET /accounts/{access_key}/tables", "PUT /accounts/{access_key}/tables", "POST /accounts/{access_key}/seed",
    "POST /accounts/{access_key}/settle", "POST /accounts/{access_key}/expire",
    "GET /archive/names/{prefix}", "GET /archive/objects/{name}",
)  # fmt: skip


def respond(service: Service, asked: WaitingRequest) -> Answer:
    """Handle a request to an embedded cluster's control API. Returns the HTTP status and body."""
    route = asked.path.strip("/").split("/")
    try:
        return _carry_out(service, asked.method, route, asked.body)
    except (msgspec.MsgspecError, UnicodeError, RecursionError) as error:
        return 400, {"error": f"the body is not understood: {error}"}
    except UnknownAnswer as error:
        return 404, {"error": error.message, "hint": error.hint}
    except BlackstartError as error:
        return (400 if isinstance(error, InputError) else 500), {"error": error.message, "hint": error.hint}


def _carry_out(service: Service, method: str, route: list[str], body: bytes) -> Answer:
    match method, route:
        case "GET" | "HEAD", [""]:
            return 200, service.about()
        case "GET", ["metrics"]:
            return 200, Text(CONTENT_TYPE, service.metrics())
        case "POST", ["nodes"]:
            return 200, {"started": service.start_added()}
        case "GET", ["archive", "names", prefix]:
            return 200, {"names": service.archive().list_now(unquote(prefix))}
        case "GET", ["archive", "objects", name]:
            return 200, {"data": service.archive().get_now(unquote(name))}
        case "GET", ["faults"]:
            return 200, service.faults.in_force()
        case "POST", ["faults"]:
            service.expect_faults()
            return inject(service.faults, body)
        case "DELETE", ["faults"]:
            service.requests.end_all()
            return 200, service.faults.heal_all()
        case "GET", ["faults", fault_id]:
            return 200, service.faults.verify(fault_id)
        case "DELETE", ["faults", fault_id]:
            healed = service.faults.heal(fault_id)
            service.requests.renew()
            return 200, healed
        case "GET", ["api-faults"]:
            return 200, service.requests.in_force()
        case "DELETE", ["api-faults"]:
            return 200, service.requests.end_all()
        case "POST", ["api-faults"]:
            return 201, service.requests.begin(msgspec.json.decode(body, type=WantedAnswer))
        case "DELETE", ["api-faults", fault_id]:
            return 200, service.requests.end(fault_id)
        case _, ["accounts", access_key, *rest]:
            if (told := _of_account(service, method, unquote(access_key), "/".join(rest), body)) is not None:
                return 200, told
    return 404, {"error": f"there is no {method} /{'/'.join(route)} here; there are {', '.join(ROUTES)}"}


def _of_account(service: Service, method: str, key: str, what: str, body: bytes) -> dict[str, Any] | None:
    """Handle a request below ``/accounts/{access_key}``; None if there is no such route."""
    accounts = service.accounts
    match method, what:
        case "PUT", "":
            accounts.declare(key, msgspec.json.decode(body, type=Declaration).default)
        case "DELETE", "":
            dropped = service.drop_account(key)
            service.forget(key)
            return {"tables": dropped}
        case "POST", "check":
            return service.judge(key)
        case "GET", "calls":
            calls = [{"id": it.id, "operation": it.operation, "request": it.request} for it in accounts.calls.of(key)]
            return {"calls": calls, "items": service.witness.changed_items(key) if service.witness else []}
        case "DELETE", "calls":
            service.forget(key)
        case "GET", "tables":
            accounts.settle(key)
            return accounts.tables(key).snapshot()
        case "PUT", "tables":
            snapshot = msgspec.json.decode(body, type=dict[str, Table])
            if snapshot or key == service.record.access_key:
                accounts.settle(key)
                accounts.tables(key).restore(snapshot)
                accounts.settle(key)
            else:
                service.drop_account(key)  # which is much faster
        case "POST", "seed":
            from cluster.serve.seeding import Seed, seed

            seed(accounts.tables(key), msgspec.json.decode(body, type=list[Seed]))
            return {"tables": accounts.settle(key)}
        case "POST", "settle":
            return {"tables": accounts.settle(key)}
        case "POST", "expire":
            accounts.expire(key, msgspec.json.decode(body, type=Expiry).now)
        case _:
            return None
    return {}


def inject(faults: FaultsByHand, body: bytes) -> Answer:
    """Inject a fault; 409 if it exceeds the blast radius."""
    from chaos.nemesis.one_fault import by_hand
    from chaos.planning.guard import BeyondBudget
    from cluster.serve.ad_hoc import FaultRequest

    try:
        return 201, faults.inject(msgspec.json.decode(body, type=FaultRequest))
    except BeyondBudget as error:
        return 409, {"error": by_hand(error.message), "hint": 'Choose fewer targets, or say "unsafe": true.'}
