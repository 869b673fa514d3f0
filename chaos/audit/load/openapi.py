"""The GET routes of an OpenAPI or Swagger file, with examples for their required parameters. Pure."""

from __future__ import annotations

from typing import NamedTuple
from urllib.parse import urlencode

from loadgen.journey.generators.specification import Missing, Specification


class Routes(NamedTuple):
    """The GET routes of an OpenAPI file: the URLs that can be requested, and the paths that cannot."""

    urls: list[str]
    left_out: dict[str, str]
    """Why a route cannot be requested, by its path."""


def routes_in(specification: Specification, base: str) -> Routes:
    """The routes of a file, below ``base``. Raises :class:`~blackstart.errors.InputError`."""
    routes = Routes([], {})
    for path in specification.paths():
        with specification.reading(f"paths.{path}"):
            try:
                route = _filled(specification, path)
            except Missing as why:
                routes.left_out[path] = str(why)
                continue
        if route is None:
            continue
        url = base + route
        if "://" not in base:
            url = "/" + url.lstrip("/")  # a bare path, which gets its host from discovery
        routes.urls.append(url)
    return routes


def _filled(specification: Specification, path: str) -> str | None:
    operation = specification.operation("get", path)
    if operation is None:
        return None
    query = specification.required_query(operation)
    filled = specification.filled(operation)
    return f"{filled}?{urlencode(query)}" if query else filled
