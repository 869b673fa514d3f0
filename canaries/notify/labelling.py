"""Decides the labels and the severity of an alarm, and whether a receiver's ``match`` takes it. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from canaries.alarms.conditions import ConditionRule
from canaries.alarms.evaluation import Rule, SlowRule
from canaries.alarms.watchdog import FILE_REFUSED, STALLED
from canaries.model.catalog import Entry
from canaries.notify.bodies import labels
from canaries.notify.notices import Notice
from reports.rundir.vocabulary.alarms import Severity

NOTIFY_FILE_REFUSED: Final = "blackstart-notify-file-refused"
WARNING_LABELS: Final = ("warning", "warn", "ticket", "info")
"""Values of a user's label ``severity`` that wake nobody."""


def labels_of(rule: Rule, entry: Entry | None) -> dict[str, str]:
    """The user's labels of an alarm. ``entry`` is its endpoint, if it is about one."""
    if entry is None:
        return dict(rule.labels)
    group = {"group": entry.group} if entry.group else {}
    return {**group, **entry.labels, **rule.labels}


def severity_of(rule: Rule, entry: Entry | None) -> Severity:
    """The severity of an alarm: by its label, or else by its kind."""
    if label := labels_of(rule, entry).get("severity"):
        return "warning" if label.lower() in WARNING_LABELS else "critical"
    if isinstance(rule, ConditionRule):
        return "critical" if rule.name.startswith("data-") else "warning"
    is_minor = isinstance(rule, SlowRule) or rule.name in (FILE_REFUSED, NOTIFY_FILE_REFUSED, STALLED)
    return "warning" if is_minor else "critical"


def traits(notice: Notice) -> dict[str, str]:
    """All that a ``match`` can ask about an alarm. A user's label takes the place of a trait with its name."""
    present = {"severity": notice.severity, "endpoint": notice.endpoint, **labels(notice)}
    present["severity"] = present["severity"].lower()
    return present


class Match:
    """A receiver's ``match``: an alarm needs one of the values, separated by ``|``, of each of its names."""

    def __init__(self, written: Mapping[str, str]) -> None:
        self._whole = {name: value.lower() if name == "severity" else value for name, value in written.items()}
        self.choices = {name: {part.strip() for part in value.split("|")} for name, value in self._whole.items()}

    def allows(self, name: str, value: str) -> bool:
        """Whether one trait of an alarm is as wanted. A label may itself contain a ``|``."""
        return value in self.choices[name] or value == self._whole[name]

    def takes(self, present: Mapping[str, str]) -> bool:
        """Whether an alarm with these :func:`traits` is for the receiver."""
        return all(self.allows(name, present.get(name, "")) for name in self.choices)
