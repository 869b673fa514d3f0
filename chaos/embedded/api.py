"""The HTTP control API of an embedded cluster: its nodes and faults.

``docs/control-api.yaml`` describes it for other languages.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any
from urllib.parse import unquote

import msgspec

from blackstart.errors import BlackstartError, InputError
from chaos.embedded.answers import UnknownAnswer, WantedAnswer
from cluster.embedded.web import Text
from cluster.wire.prometheus import CONTENT_TYPE

if TYPE_CHECKING:
    from chaos.embedded.ad_hoc import FaultsByHand
    from chaos.embedded.service import Service
    from cluster.embedded.web import WaitingRequest

Answer = tuple[int, Any]


ROUTES = (
    "GET /", "GET /metrics", "GET /faults", "POST /faults", "DELETE /faults", "DELETE /faults/{id}",
    "GET /api-faults", "POST /api-faults", "DELETE /api-faults", "DELETE /api-faults/{id}",
    "POST /accounts/{access_key}/check", "DELETE /accounts/{access_key}", "POST /nodes",
    "GET /archive/names/{prefix}", "GET /archive/objects/{name}",
)  # fmt: skip


def respond(service: Service, asked: WaitingRequest) -> Answer:
    """Handle a request to an embedded cluster's control API. Returns the HTTP status and body."""
    route = asked.path.strip("/").split("/")
    try:
        return _carry_out(service, asked.method, route, asked.body)
    except msgspec.MsgspecError as error:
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
        case "POST", ["accounts", access_key, "check"]:
            return 200, service.judge(unquote(access_key))
        case "DELETE", ["accounts", access_key]:
            return 200, {"tables": service.drop_account(unquote(access_key))}
    return 404, {"error": f"there is no {method} /{'/'.join(route)} here; there are {', '.join(ROUTES)}"}


def inject(faults: FaultsByHand, body: bytes) -> Answer:
    """Inject a fault; 409 if it exceeds the blast radius."""
    from chaos.embedded.ad_hoc import FaultRequest
    from chaos.nemesis.one_fault import by_hand
    from chaos.planning.guard import BeyondBudget

    try:
        return 201, faults.inject(msgspec.json.decode(body, type=FaultRequest))
    except BeyondBudget as error:
        return 409, {"error": by_hand(error.message), "hint": 'Choose fewer targets, or say "unsafe": true.'}
