"""Masks the secrets in what a refusal quotes of a file. Pure.

A mistake puts a credential where none belongs, so one is recognised both by its field and by the text before it.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from blackstart._shared.masking.position import MASK, SECRET_GROUP, SECRET_WORD, is_secret
from blackstart._shared.masking.values import hidden, masked, with_names

_INTRODUCED = re.compile(
    rf"""((?:{SECRET_WORD}|[-_]key|\bbearer|\bbasic)["']?[:=\s]+ | \s(?:-p|-u|--user)\s*) [^:=\s].*""",
    re.IGNORECASE | re.VERBOSE | re.DOTALL,
)
_USER = re.compile(r"(://|^(?=[^\s:]+:(?!//)))\S{1,1000}@")
_AFTER_HOST = re.compile(r"((?:https?://|^(?=[\w-]+\.))[^\s/?#]{1,300}[/?#]|(?<!http)(?<!https)://)\S+", re.IGNORECASE)


def masked_text(text: str) -> str:
    """``text`` without what follows a word such as ``Bearer``, and with only the host of a URL."""
    text = _INTRODUCED.sub(rf"\1{MASK}", text)
    text = _USER.sub(rf"\1{MASK}@", text)
    return _AFTER_HOST.sub(rf"\1{MASK}", text)


def masked_name(name: str, above: Sequence[str | int]) -> str:
    """The name of a field without its value, which a missing colon or space has made part of it."""
    if above and SECRET_GROUP.fullmatch(str(above[-1])):
        return re.sub(r"([:=\s]+)[^:=\s].*", rf"\1{MASK}", name, count=1, flags=re.DOTALL)
    return masked_text(name)


class Masker:
    """Masks a value, and then the same credentials in a sentence that quotes it."""

    def __init__(self, variables: Mapping[str, str]) -> None:
        self._variables = variables
        self._masked: dict[str, str] = {}

    def value(self, value: Any, path: Sequence[str | int]) -> Any:
        """A copy of the value at ``path`` that may be quoted."""
        secret = is_secret(path)
        if isinstance(value, list):
            return [self.value(one, path) for one in value]
        if isinstance(value, dict) and secret:
            return MASK  # YAML takes a password in braces for the name of a field
        if isinstance(value, dict):
            return {masked_name(str(name), path): self.value(one, (*path, name)) for name, one in value.items()}
        if isinstance(value, bool) or not isinstance(value, str | int | float):
            return value
        text = str(value)
        shown = MASK if secret else masked_text(with_names(text, self._variables))
        if shown == text:
            return value
        self._masked |= hidden([text.strip()], shown)
        return shown

    def sentence(self, sentence: str) -> str:
        """A sentence about the values that were masked."""
        return masked(sentence, self._masked)
