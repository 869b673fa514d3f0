"""Turns ``--url``, ``--openapi`` and ``--locustfile`` into HTTP load that can reach only the private copy."""

from __future__ import annotations

import ast
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from urllib.parse import urlsplit

from blackstart._shared.documents.source import decode
from blackstart.errors import InputError
from chaos.audit.copy.project import Project
from chaos.audit.gaps import Gap
from chaos.audit.model import Traffic
from chaos.audit.openapi import routes_in
from chaos.systems.external.load import require_locust
from loadgen.custom.ports import host_and_port, is_localhost

ROUTES_MAX = 40
FILE_BYTES_MAX = 20 << 20


def traffic_of(
    project: Project, urls: Sequence[str], openapi: Path | None, locustfile: Path | None
) -> tuple[Traffic, list[Gap]]:
    """The load, and why routes of the OpenAPI file are left out. Bare paths get their host from discovery."""
    ports = {}
    # Where Docker chooses the published port, the container's own stands for it, unless another is published there.
    for port in sorted(project.ports(), key=lambda port: port.published):
        ports[port.published or port.target] = (port.service, port.target)
    urls = [_with_scheme(url) for url in urls]
    for url in urls:
        _check(url, ports, "--url")
    if (openapi and locustfile) or ((openapi or locustfile) and len(urls) > 1):
        raise InputError("--openapi and --locustfile exclude each other, and take one --url at most, as their base")
    base = urls[0].rstrip("/") if urls else ""
    if locustfile:
        return _from_locustfile(locustfile, base, ports), []
    if openapi:
        return _from_openapi(openapi, base, ports)
    if len(urls) > ROUTES_MAX:
        raise InputError(f"--url is given {len(urls)} times; the limit is {ROUTES_MAX}")
    return Traffic(ports, tuple(dict.fromkeys(urls))), []


def _with_scheme(url: str) -> str:
    if url.startswith("/") or "://" in url:
        return url
    return f"http://{url}"


def _from_locustfile(locustfile: Path, base: str, ports: Mapping[int, tuple[str, int]]) -> Traffic:
    require_locust()
    hosts = [base] if base else list(_hosts_in(locustfile))
    for host in hosts:
        _check(host, ports, f"the host in {locustfile}")
    if not hosts:
        common_host = "/"  # discovery finds it
    elif len(set(hosts)) == 1:
        common_host = hosts[0]
    else:
        common_host = ""  # each class of users keeps its own
    return Traffic(ports, locustfile=str(locustfile.absolute()), host=common_host)


def _from_openapi(openapi: Path, base: str, ports: Mapping[int, tuple[str, int]]) -> tuple[Traffic, list[Gap]]:
    urls, left_out = routes_in(_text_of(openapi), openapi, base)
    for url in urls[ROUTES_MAX:]:
        left_out[urlsplit(url).path] = f"the limit is {ROUTES_MAX} routes"
    gaps = [Gap(f"route:{path}", f"GET {path}: {why}") for path, why in left_out.items()]
    return Traffic(ports, tuple(dict.fromkeys(urls[:ROUTES_MAX]))), gaps


def _check(url: str, ports: Mapping[int, tuple[str, int]], source: str) -> None:
    """Raise :class:`InputError` for a URL that does not lead to a published port of the project."""
    published = ", ".join(f"localhost:{port} ({service})" for port, (service, _) in sorted(ports.items()))
    hint = f"Load goes only to the private copy, by the ports that the project publishes: {published or 'none'}."
    if url.startswith("/") and ports:
        return
    try:
        host, port = host_and_port(url)
    except (ValueError, KeyError):
        host, port = "", 0
    if not host or urlsplit(url).scheme not in ("http", "https"):
        raise InputError(f"{source} is not of the form http://localhost:PORT/PATH", hint=hint)
    if "@" in urlsplit(url).netloc:
        raise InputError(f"{source} has a password, which would be stored with the report", hint="Use a locustfile.")
    if not is_localhost(host) or port not in ports:
        raise InputError(f"{source} names {host}:{port}, which is not a published port of the project", hint=hint)


def _text_of(path: Path) -> str:
    try:
        with path.open("rb") as file:
            data = file.read(FILE_BYTES_MAX + 1)
    except OSError as error:
        raise InputError(f"{path} cannot be read: {error.strerror}") from None
    if len(data) > FILE_BYTES_MAX:
        raise InputError(f"{path} is larger than {FILE_BYTES_MAX >> 20} MiB")
    return decode(data, str(path))


def _hosts_in(locustfile: Path) -> Iterator[str]:
    """The constant hosts of a locustfile's classes, without running it. Its sockets are confined in any case."""
    try:
        tree = ast.parse(_text_of(locustfile))
    except SyntaxError as error:
        raise InputError(f"{locustfile}, line {error.lineno}: {error.msg}") from None
    for node in ast.walk(tree):
        if not isinstance(node, ast.ClassDef):
            continue
        for statement in node.body:
            match statement:
                case ast.Assign([ast.Name("host")], ast.Constant(str(host))):
                    yield host
