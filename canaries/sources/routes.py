"""Turns the paths of requests into a bounded number of routes, which say nothing about any one customer. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

ROUTES_MAX: Final = 200
OTHER_ROUTES: Final = "others"


class Routes:
    """Names the route of each path. ``patterns`` are the user's, such as ``/users/{name}`` or ``/blog/*``."""

    def __init__(self, patterns: Sequence[str] = ()) -> None:
        self._patterns = patterns

    def of_path(self, path: str, *, exists: bool, now_s: float) -> str:
        """The route of a request's target. One that is not known to ``exist``, as after a 404, takes up no room."""
        raise NotImplementedError

    def of_template(self, template: str, *, exists: bool, now_s: float) -> str:
        """The same for a route that a framework has named, such as ``/users/:id`` or ``shop.views.cart``."""
        raise NotImplementedError
