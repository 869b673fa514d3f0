"""Recovers the original alarm rules from an exported Prometheus rules file, which embeds them in a comment."""

from __future__ import annotations

import json
from collections.abc import Iterator
from itertools import zip_longest
from pathlib import Path
from typing import Any, Final

from pydantic import BaseModel, Field, ValidationError

from blackstart._shared.documents import source
from blackstart._shared.documents.problems import DocumentError
from blackstart._shared.documents.schema import Schema
from blackstart._shared.documents.tree import read_tree
from canaries.metrics.export import exported
from canaries.rules.file import RULES_MAX, AlertRule, RulesFile

MARK: Final = "For 'blackstart alarms test', which judges by this: "
AGAIN: Final = "'blackstart alarms export RULES > FILE' writes rules that both programs can test."


class ExportedRules(BaseModel):
    """The alarm rules and window length from which a Prometheus rules file was exported."""

    window_s: float = Field(ge=0.001)
    rules: list[AlertRule] = Field(min_length=1, max_length=RULES_MAX)

    def remark(self) -> str:
        """Serialize the rules for a comment in the exported file, in ASCII as other characters can end a comment."""
        return MARK + json.dumps(self.model_dump(by_alias=True, exclude_unset=True))


def origin_of(path: Path) -> ExportedRules:
    """The rules that a file was exported from. Raises :class:`DocumentError` unless it matches their export."""
    text, name = source.read_text(path), str(path)
    said = next((line.partition(MARK)[2] for line in text.splitlines() if line.startswith(f"# {MARK}")), "")
    try:
        origin = ExportedRules.model_validate_json(said)
        wanted = exported(RulesFile(version=1, rules=origin.rules), origin.window_s).groups
    except (ValidationError, KeyError):
        why = "does not say which rules it was exported from, and Blackstart evaluates no PromQL"
        raise DocumentError(name, [why], hint=AGAIN) from None
    found = read_tree(text, name, Schema({})).value
    if found != wanted:
        pairs = zip_longest(_rules(wanted), _rules(found))
        rule = next((ours or theirs for ours, theirs in pairs if ours != theirs), {})
        what = f"'{rule.get('alert') or rule.get('record')}'" if rule else "a group"
        raise DocumentError(name, [f"{what} is not as it was exported, and Blackstart evaluates no PromQL"], hint=AGAIN)
    return origin


def _rules(file: Any) -> Iterator[dict[str, Any]]:
    return (rule for group in _blocks(file, "groups") for rule in _blocks(group, "rules"))


def _blocks(block: Any, key: str) -> list[dict[str, Any]]:
    below = block.get(key) if isinstance(block, dict) else None
    return [one for one in below if isinstance(one, dict)] if isinstance(below, list) else []
