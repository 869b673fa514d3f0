"""Turns ``--url``, ``--openapi`` and ``--locustfile`` into HTTP load that can reach only the private copy."""

from __future__ import annotations

import ast
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from functools import reduce
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode, urlsplit

import yaml

from blackstart._shared.documents.source import decode
from blackstart.errors import InputError
from chaos.audit.copy.project import Project
from chaos.audit.gaps import Gap
from chaos.audit.model import Traffic
from chaos.systems.external.load import require_locust
from loadgen.custom.ports import host_and_port, is_localhost

ROUTES_MAX = 40
FILE_BYTES_MAX = 20 << 20


def traffic_of(
    project: Project, urls: Sequence[str], openapi: Path | None, locustfile: Path | None
) -> tuple[Traffic, list[Gap]]:
    """The load, and why routes of the OpenAPI file are left out. Bare paths get their host from discovery."""
    # Where Docker chooses the published port, the container's own stands for it.
    ports = {
        it.published or it.target: (it.service, it.target)
        for it in sorted(project.ports(), key=lambda it: it.published)
    }
    urls = [url if url.startswith("/") or "://" in url else f"http://{url}" for url in urls]
    for url in urls:
        _check(url, ports, "--url")
    if (openapi and locustfile) or ((openapi or locustfile) and len(urls) > 1):
        raise InputError("--openapi and --locustfile exclude each other, and take one --url at most, as their base")
    base = urls[0].rstrip("/") if urls else ""
    if locustfile:
        require_locust()
        hosts = [base] if base else list(_hosts_in(locustfile))
        for host in hosts:
            _check(host, ports, f"the host in {locustfile}")
        host = "" if len(set(hosts)) > 1 else next(iter(hosts), "/")
        return Traffic(ports, locustfile=str(locustfile.absolute()), host=host), []
    left_out: dict[str, str] = {}
    if openapi:
        urls = _routes_in(openapi, base, left_out)
        left_out |= {urlsplit(url).path: f"the limit is {ROUTES_MAX} routes" for url in urls[ROUTES_MAX:]}
    elif len(urls) > ROUTES_MAX:
        raise InputError(f"--url is given {len(urls)} times; the limit is {ROUTES_MAX}")
    gaps = [Gap(f"route:{path}", f"GET {path}: {why}") for path, why in left_out.items()]
    return Traffic(ports, tuple(dict.fromkeys(urls[:ROUTES_MAX]))), gaps


def _check(url: str, ports: Mapping[int, tuple[str, int]], source: str) -> None:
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
    for statement in (it for node in ast.walk(tree) if isinstance(node, ast.ClassDef) for it in node.body):
        match statement:
            case ast.Assign([ast.Name("host")], ast.Constant(str(host))):
                yield host


def _routes_in(path: Path, base: str, left_out: dict[str, str]) -> list[str]:
    """The GET routes of an OpenAPI or Swagger file. Of its servers, only the path is used."""
    try:
        text = _text_of(path)
        document = json.loads(text) if text.lstrip().startswith("{") else yaml.safe_load(text)
        server = (document.get("servers") or [{}])[0].get("url", document.get("basePath", ""))
        base += "" if urlsplit(base).path or "{" in urlsplit(server).path else urlsplit(server).path.rstrip("/")
        urls = []
        for route, item in document["paths"].items():
            if route.startswith("/") and "get" in item:
                parameters = [*item.get("parameters", ()), *(item["get"] or {}).get("parameters", ())]
                try:
                    urls.append(
                        ("" if "://" in base else "/") + (base + _filled(route, parameters, document)).lstrip("/")
                    )
                except KeyError as missing:
                    left_out[route] = f"{path.name} has no example for {missing}"
    except (yaml.YAMLError, ValueError) as error:
        raise InputError(f"{path} is neither JSON nor YAML: {error}") from None
    except (AttributeError, KeyError, TypeError, RecursionError):
        raise InputError(f"{path} is not an OpenAPI file with 'paths'") from None
    if not urls:
        raise InputError(f"{path} has no GET route with examples for its required parameters", hint="Use --url.")
    return urls


def _filled(route: str, parameters: Sequence[Any], document: Any) -> str:
    """The route with examples for its required parameters. Raises KeyError for one that has none."""

    def resolved(it: Any) -> Any:
        return (
            reduce(lambda part, key: part[key], it["$ref"].removeprefix("#/").split("/"), document)
            if "$ref" in it
            else it
        )

    def example(name: str) -> str:
        for place in (by_name[name], resolved(by_name[name].get("schema", {}))):
            several = place.get("examples", [])
            several = [resolved(it).get("value") for it in several.values()] if isinstance(several, dict) else several
            for value in (place.get("example"), *several, place.get("default"), *place.get("enum", ())):
                if isinstance(value, str | int | float | date):
                    return json.dumps(value) if isinstance(value, bool) else str(value)
        raise KeyError(name)

    by_name = {it["name"]: it for it in map(resolved, parameters)}
    query = urlencode(
        {name: example(name) for name, it in by_name.items() if it["in"] == "query" and it.get("required")}
    )
    return re.sub(r"\{(.*?)\}", lambda it: quote(example(it[1]), safe=""), route) + (f"?{query}" if query else "")
