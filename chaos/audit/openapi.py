"""The GET routes of an OpenAPI or Swagger file, with examples for their required parameters. Pure."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from datetime import date
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote, urlencode, urlsplit

import yaml

from blackstart.errors import InputError


class Routes(NamedTuple):
    urls: list[str]
    left_out: dict[str, str]
    """Why a route cannot be requested, by its path."""


def routes_in(text: str, path: Path, base: str) -> Routes:
    """The routes of a file, below ``base``. Raises :class:`InputError` if there is none."""
    try:
        document = json.loads(text) if text.lstrip().startswith("{") else yaml.safe_load(text)
        routes = _routes_of(document, _with_base_path(base, document), path.name)
    except (yaml.YAMLError, ValueError) as error:
        raise InputError(f"{path} is neither JSON nor YAML: {error}") from None
    except (AttributeError, KeyError, TypeError, RecursionError):
        raise InputError(f"{path} is not an OpenAPI file with 'paths'") from None
    if not routes.urls:
        raise InputError(f"{path} has no GET route with examples for its required parameters", hint="Use --url.")
    return routes


def _with_base_path(base: str, document: Any) -> str:
    """Add the path of the file's first server, unless the user gave one. Its host is never used."""
    if urlsplit(base).path:
        return base
    first_server = (document.get("servers") or [{}])[0]
    server_path = urlsplit(first_server.get("url", document.get("basePath", ""))).path
    if "{" in server_path:  # it has variables
        return base
    return base + str(server_path).rstrip("/")


def _routes_of(document: Any, base: str, file_name: str) -> Routes:
    routes = Routes([], {})
    for route, item in document["paths"].items():
        if not route.startswith("/") or "get" not in item:
            continue
        parameters = [*item.get("parameters", ()), *(item["get"] or {}).get("parameters", ())]
        try:
            url = base + _filled(route, parameters, document)
        except KeyError as missing:
            routes.left_out[route] = f"{file_name} has no example for {missing}"
            continue
        if "://" not in base:
            url = "/" + url.lstrip("/")  # a bare path, which gets its host from discovery
        routes.urls.append(url)
    return routes


def _filled(route: str, parameters: Sequence[Any], document: Any) -> str:
    """The route with examples for its required parameters. Raises KeyError for one that has none."""
    by_name = {}
    for parameter in parameters:
        resolved = _resolved(parameter, document)
        by_name[resolved["name"]] = resolved
    query = {}
    for name, parameter in by_name.items():
        if parameter["in"] == "query" and parameter.get("required"):
            query[name] = _example(parameter, document)
    path = re.sub(r"\{(.*?)\}", lambda variable: quote(_example(by_name[variable[1]], document), safe=""), route)
    return f"{path}?{urlencode(query)}" if query else path


def _resolved(item: Any, document: Any) -> Any:
    """What a ``$ref`` points to; any other item as it is."""
    if "$ref" not in item:
        return item
    target = document
    for key in item["$ref"].removeprefix("#/").split("/"):
        target = target[key]
    return target


def _example(parameter: Any, document: Any) -> str:
    """A value for a parameter, as text. Raises KeyError if neither it nor its schema has one."""
    schema = _resolved(parameter.get("schema", {}), document)
    for place in (parameter, schema):
        for value in _values_in(place, document):
            if isinstance(value, bool):
                return json.dumps(value)
            if isinstance(value, str | int | float | date):
                return str(value)
    raise KeyError(parameter["name"])


def _values_in(place: Any, document: Any) -> Iterator[Any]:
    """The values that a parameter or a schema suggests, the best first."""
    yield place.get("example")
    examples = place.get("examples", [])
    if isinstance(examples, dict):  # a parameter names its examples; a schema lists them
        for example in examples.values():
            yield _resolved(example, document).get("value")
    else:
        yield from examples
    yield place.get("default")
    yield from place.get("enum", ())
