"""Parses and matches the selectors by which a playbook names the alerts of Prometheus and the alarms of a monitor.

They are written as Prometheus selects series: ``ShopDown`` or ``ShopDown{severity="page"}``. A ``*`` in a name stands
for any text.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from fnmatch import fnmatchcase
from functools import cache
from typing import Final, NamedTuple

OF_CANARIES: Final = re.compile(r"cfa-(availability|(zone|region)-[a-z0-9][a-z0-9_.-]*|source-load(-[A-Za-z0-9_.-]+)?)")
"""The alarms that a game day's own canaries can raise."""
NAME: Final = "alertname"
FORM: Final = 'write an alert\'s name, with labels like ShopDown{severity="page"}, or labels alone'
_MATCHER: Final = re.compile(
    r"""\s*([A-Za-z_]\w*)\s*(=~|!~|!=|=)\s*("(?:[^"\\]|\\.)*"|'[^']*'|[^\s,"'{}]+)\s*(?:,|$)"""
)


def is_of_canaries(name: str) -> bool:
    return OF_CANARIES.fullmatch(name) is not None


class Matcher(NamedTuple):
    """One label matcher of a selector, such as ``severity="page"``."""

    label: str
    operator: str
    value: str

    def accepts(self, value: str) -> bool:
        is_equal = re.fullmatch(self.value, value) is not None if "~" in self.operator else value == self.value
        return is_equal != self.operator.startswith("!")


class Selector(NamedTuple):
    """A Prometheus selector that picks alerts by their name and labels."""

    matchers: tuple[Matcher, ...]

    def matches(self, name: str, labels: Mapping[str, str]) -> bool:
        """As in Prometheus, a label that is missing is empty."""
        known = {**labels, NAME: name}
        return all(matcher.accepts(known.get(matcher.label, "")) for matcher in self.matchers)

    def may_match(self, name: str, labels: Mapping[str, str]) -> bool:
        """Whether a rule with these labels can give such an alert. It may get others from its series."""
        if "*" in name and self.name and fnmatchcase(self.name, name):  # the rule has an alarm for each route or table
            name = self.name
        known = {label: value for label, value in labels.items() if "{{" not in value} | {NAME: name}
        return all(matcher.accepts(known[matcher.label]) for matcher in self.matchers if matcher.label in known)

    @property
    def name(self) -> str:
        """Empty if it selects by other labels alone."""
        return next((value for label, operator, value in self.matchers if (label, operator) == (NAME, "=")), "")


@cache
def selector_of(text: str) -> Selector:
    """Raises :class:`ValueError`."""
    parts = re.fullmatch(r"([^{}]*)(?:\{(.*)\})?", text.strip())
    if parts is None:
        raise ValueError(f"'{text}' is not understood: {FORM}")
    matchers = [_name_matcher(parts[1].strip())] if parts[1].strip() else []
    rest = (parts[2] or "").strip()
    while rest:
        found = _MATCHER.match(rest)
        if found is None:
            raise ValueError(f"'{text}' is not understood: {FORM}")
        matchers.append(_matcher(*found.groups()))
        rest = rest[found.end() :]
    if not matchers:
        raise ValueError(f"'{text}' names no alert: {FORM}")
    return Selector(tuple(matchers))


def _name_matcher(name: str) -> Matcher:
    return Matcher(NAME, "=~", ".*".join(map(re.escape, name.split("*")))) if "*" in name else Matcher(NAME, "=", name)


def _matcher(label: str, operator: str, value: str) -> Matcher:
    if value[0] in "\"'":
        value = re.sub(r"""\\([\\"'])""", r"\1", value[1:-1])
    if "~" in operator:
        try:
            re.compile(value)
        except re.error as error:
            raise ValueError(f"'{value}' is not a regular expression: {error}") from None
    return Matcher(label, operator, value)
