"""Learns the secrets of a file that is read, and gives its content back as it may be stored.

There, a variable's name stands in place of each secret. So what is stored can be read again, with these variables set.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from blackstart._shared.documents.problems import Path
from blackstart._shared.documents.variables import Variables, escape
from blackstart._shared.masking.known import KNOWN, PASSWORD
from blackstart._shared.masking.position import MASK, SECRET_VARIABLE, is_secret, passwords_in, without_passwords
from blackstart._shared.masking.values import SWITCHES, URL, secrets_of

_NAMES = re.compile(
    r"""(?:^|[-_])(?:
        names?|title|description|prompt|headline|hints|tags|labels|alarms?|alerts?|quiet|until|pages|tolerance|when
        |host|hostname|address|port|ports|aliases|ssh|az|zones?|rack|region|roles?|select|from|peers|targets|mode
        |action|profile|workload|services?|running|containers?|project|namespace|context|image|release|unit|tables?
        |user|username|database|topology|files?|dir|directory|kubeconfig|config|runbook|locustfile|journey|client|data
    )$""",
    re.IGNORECASE | re.VERBOSE,
)
"""Fields and variables for names, the paths of files, and sentences for people."""
_SETTING = re.compile(
    r"\d{1,5}(?:\.\d+)?|(?:[\d.]{1,6}(?:ms|[smhdw%]|[kmg]i?b?)){1,3}|(?:localhost|\d{1,3}(?:\.\d{1,3}){3})(?::\d+)?",
    re.IGNORECASE,
)
"""A number, a duration, a size or an address."""
_HOST = re.compile(r"://(?:[^/?#\s]*@)?([\w.:-]+)")
_PLACEHOLDER = re.compile(r"\{\w+(?::-.*)?\}")
_KEPT = re.compile(r"\$\$\{|\$\{(\w+)\}")


def learn(content: Any, with_variables: Mapping[Path, str], variables: Variables | None) -> None:
    """``with_variables`` has the texts in which variables were put in, as they are written."""
    for path, written in with_variables.items():
        _learn_variables(written, path, variables or Variables())
    texts = [(path, text) for path, text in _texts_in(as_written(content), ())]
    hosts = [host for _, text in texts for host in _HOST.findall(text)]
    names = [text for path, text in texts if _is_name(path) and "://" not in text]
    words = [word for _, text in texts for word in re.findall(r"[^\W\d_]+", _KEPT.sub("", text))]
    KNOWN.keep_readable([*names, *hosts, os.getcwd()], words)


def as_written(content: Any) -> Any:
    """A file's content in its own syntax, with a variable in place of each secret."""
    return _converted(content, (), _text_as_written)


def shown(content: Any) -> Any:
    """The same for people, who need no escapes, and no variable that the file does not have."""

    def for_people(use: re.Match[str]) -> str:
        return "${" if use[1] is None else MASK if use[1].startswith(PASSWORD) else use[0]

    return _converted(as_written(content), (), lambda text, path: _KEPT.sub(for_people, text))


def restored(content: Any) -> Any:
    """The inverse of :func:`as_written`, in the same process or in one that it has started."""
    return _converted(content, (), lambda text, path: Variables(KNOWN.variables).expand(text, prose=True))


def variables_in(content: Any) -> list[str]:
    """Those that the result of :func:`as_written` needs."""
    return sorted({name for _, text in _texts_in(content, ()) for name in _KEPT.findall(text) if name})


def as_settings(variables: Mapping[str, str]) -> list[str]:
    """Each as NAME=VALUE, but of a secret only the name."""
    return [name if name in KNOWN.variables else f"{name}={value}" for name, value in variables.items()]


def _learn_variables(written: str, path: Path, variables: Variables) -> None:
    used = variables.in_text(written)
    place = _Place(path, variables.expand(written, prose=True))
    secrets = {name: value for name, value in used.items() if place.has_secret(name, value, variables.is_set(name))}
    for name, value in secrets.items():
        KNOWN.add_variable(name, value)
    if not secrets or variables.deferred:
        return
    template = variables.expand_but(written, secrets)
    KNOWN.as_written[place.text.strip()] = template.strip()
    with suppress(ValueError):  # then it is no command
        words = shlex.split(template)
        if restored(words) != shlex.split(place.text):
            KNOWN.as_written[tuple(shlex.split(place.text))] = template
        KNOWN.as_written.update({restored(word): word for word in words if variables_in(word)})


class _Place(NamedTuple):
    """A text of a file, with its variables put in."""

    path: Path
    text: str

    def has_secret(self, name: str, value: str, is_set: bool) -> bool:
        """Whether a variable is one here. If it is not set, its ``value`` is a default that the file shows."""
        if value.lower() in ("", *SWITCHES):
            return False
        if is_secret(self.path) or any(
            value in word or word in value for word in filter(None, passwords_in(self.text))
        ):
            return True
        if SECRET_VARIABLE.search(name) and not _NAMES.search(name):
            return True
        if URL.fullmatch(value):
            return is_set and bool(secrets_of({name: value}))
        return is_set and not self._is_readable(name, value)

    def _is_readable(self, name: str, value: str) -> bool:
        is_a_file = value.count("/") > 1 and os.path.isdir(os.path.dirname(value))
        is_a_host = any(value in host for host in _HOST.findall(self.text))
        is_a_name = _NAMES.search(name) or (_is_name(self.path) and "://" not in self.text)
        return bool(is_a_file or is_a_host or is_a_name or _SETTING.fullmatch(value))


def _is_name(path: Path) -> bool:
    fields = [part for part in path if isinstance(part, str)]
    return fields == ["compose"] or "labels" in fields or bool(fields and _NAMES.search(fields[-1]))


def _text_as_written(text: str, path: Path) -> str:
    written = KNOWN.as_written.get(text.strip(), escape(text))
    if is_secret(path[-1:]):  # of other headers, such as Accept, only variables are secrets
        return _variable_for(written)
    return written if _is_name(path) and "://" not in text else without_passwords(written, _in_quotes)


def _in_quotes(password: str) -> str:
    bare = password.strip("'\"")
    return password.replace(bare, _variable_for(bare), 1)


def _variable_for(password: str) -> str:
    if not password or _PLACEHOLDER.search(password):
        return password
    return f"${{{KNOWN.variable_for(password)}}}"


def _converted(content: Any, path: Path, convert: Callable[[str, Path], str]) -> Any:
    if isinstance(content, str):
        return convert(content, path)
    if isinstance(content, dict):
        return {name: _converted(value, (*path, name), convert) for name, value in content.items()}
    if not isinstance(content, list):
        return content
    converted = [_converted(value, (*path, index), convert) for index, value in enumerate(content)]
    if convert is _text_as_written and not _is_name(path) and all(isinstance(word, str) for word in content):
        return KNOWN.as_written.get(tuple(content)) or _command_as_written(converted)
    return converted


def _command_as_written(words: list[str]) -> list[str]:
    """In a list, a password may be the word after its option."""
    for password in passwords_in(shlex.join(words)):
        words = [
            word.removesuffix(password) + _variable_for(password) if word.endswith(password) else word for word in words
        ]
    return words


def _texts_in(content: Any, path: Path) -> Iterator[tuple[Path, str]]:
    if isinstance(content, str):
        yield path, content
    elif isinstance(content, dict | list):
        for key, value in content.items() if isinstance(content, dict) else enumerate(content):
            yield from _texts_in(value, (*path, key))
