"""``blackstart canaries --place NAME --monitor URL``: reports to a monitor; and the monitor that places report to."""

from __future__ import annotations

import os
import re
import socket
import ssl
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Annotated, Any, NamedTuple

import typer

from blackstart._shared.command_line.addresses import bound
from blackstart._shared.command_line.terminal import console
from blackstart._shared.phrases import shortened
from blackstart._shared.web.tls_settings import tls_of
from blackstart.errors import InputError
from canaries.commands.request import WatchRequest
from canaries.model.config import ENDPOINT_NAME
from canaries.model.fields import host_and_port, origin_of, usable
from canaries.monitor.as_monitor import AsMonitor, check_own_place
from canaries.monitor.as_place import AsPlace
from canaries.monitor.canary_run import CanaryRun
from canaries.monitor.mode import Mode
from canaries.places.link import Link
from canaries.places.reporter import Unheard
from canaries.watch.places import TOKEN_VARIABLE, PlacesSettings, checked_token

PlaceOption = Annotated[
    str | None, typer.Option(metavar="NAME", help="Where these canaries run, such as a zone; a label of their alarms.")
]
MonitorOption = Annotated[
    str | None,
    typer.Option(metavar="URL", help=f"The monitor that this --place reports to, with the token in {TOKEN_VARIABLE}."),
]
OWN_PLACE = "monitor"


class Role(NamedTuple):
    """Whether canaries stand alone, report to a monitor through ``link``, or have ``places`` that report to them."""

    place: str = ""
    link: Link | None = None
    places: PlacesSettings | None = None

    def listener(self) -> socket.socket | None:
        """The socket at which places report. Raises :class:`InputError`."""
        if self.places is None:
            return None
        host, port = host_and_port(self.places.listen)
        try:
            return bound(port, host)
        except InputError as error:
            raise InputError(error.message, hint="Choose another 'listen' under 'places' in the watch file.") from None

    def mode(self, canary_run: CanaryRun) -> Mode:
        if self.places is not None:
            return AsMonitor(canary_run.run.canaries, self.place or OWN_PLACE)
        return Mode(self.place) if self.link is None else AsPlace(self.place, self.link.send)


def role_of(place: str | None, monitor: str | None, wanted: WatchRequest) -> Role:
    """Raises :class:`InputError`."""
    if place is not None and not re.fullmatch(ENDPOINT_NAME, place):
        raise InputError("--place: use up to 63 letters, digits, dots, colons and dashes")
    places = wanted.watchlist.places
    if places is not None:
        if monitor is not None:
            raise InputError("a watch file with 'places' is the monitor's", hint="Give each place a file without them.")
        check_own_place(place or OWN_PLACE, places)
        _check_certificate(places)
    return Role(place or "", None if monitor is None else _link_to(monitor, place, wanted), places)


def _link_to(url: str, place: str | None, wanted: WatchRequest) -> Link:
    if place is None:
        raise InputError(
            "--monitor needs --place", hint="Give the name by which the monitor's file expects this place."
        )
    if not wanted.is_at_endpoints:
        raise InputError("a place needs endpoints or sources", hint="A cluster's canaries run in every zone already.")
    try:
        origin_of(url)
    except ValueError:
        raise InputError(f"--monitor: write https://HOST/PATH; the token goes into {TOKEN_VARIABLE}") from None
    try:
        token = checked_token(os.environ.get(TOKEN_VARIABLE, "").strip())
    except ValueError:
        hint = f"Set it to the token that the monitor's watch file has for place {place}."
        raise InputError(f"{TOKEN_VARIABLE} is not set, or is no token", hint=hint) from None
    return Link(url, token, usable(tls_of(wanted.monitor.tls), "of the monitor"), wanted.monitor.use_proxy)


def _check_certificate(places: PlacesSettings) -> None:
    if places.tls is not None:
        try:
            ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(places.tls.cert_file, places.tls.key_file, "")
        except OSError as error:
            why = (
                "they are no certificate and key in the PEM format"
                if isinstance(error, ssl.SSLError)
                else error.strerror
            )
            raise InputError(f"places.tls: the files cannot be used: {why}") from None


def try_link(place: str, link: Link) -> dict[str, Any]:
    """Whether the monitor would take this place's reports, as a row of ``--test``."""
    try:
        link.try_as(place)
    except Unheard as error:
        return {"result": "failed", "why": f"it {error}"}
    return {"result": "ok", "why": f"it expects place {place}"}


@contextmanager
def collecting(mode: Mode, role: Role, listener: socket.socket | None) -> Iterator[None]:
    """Take the reports of places for as long as the block lasts, if there are any."""
    if listener is None or role.places is None or not isinstance(mode, AsMonitor):
        yield
        return
    from blackstart._shared.web.server import BackgroundServer
    from canaries.places.server import routes_of

    tls = role.places.tls
    files = {} if tls is None else {"ssl_certfile": tls.cert_file, "ssl_keyfile": tls.key_file}
    with closing(BackgroundServer("places", routes_of(mode.inbox), listener, **files)) as server:
        server.start()
        url = f"{'https' if tls else 'http'}://{role.places.listen}"
        expected = shortened([place.name for place in role.places.expected])
        console().print(f"places report at {url}; it expects {expected}", soft_wrap=True)
        yield
