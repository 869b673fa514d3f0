"""Defines and reads the notify file, in which the user lists the receivers of alarm notifications.

Addresses, headers and commands may hold secrets, from the environment (``${NAME}``) or typed in. No error text repeats
a value of this file.
"""

from __future__ import annotations

import os
import re
import shlex
import shutil
from collections.abc import Iterator, Mapping, Sequence
from importlib.util import find_spec
from pathlib import Path
from typing import Annotated, Any, Final, Literal
from urllib.parse import quote, urlsplit

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict, Field, WithJsonSchema, model_validator

from blackstart._shared.documents import source
from blackstart._shared.documents.check import DocumentKind
from blackstart._shared.documents.problems import DocumentError, in_order
from blackstart._shared.documents.units import DURATION_PATTERN, DURATION_TEXT, as_schema, parse_duration
from blackstart._shared.documents.variables import Variables
from canaries.notify.outbox import REPEAT_S

EXAMPLE: Final = Path(__file__).parent / "example.yaml"
RECEIVERS_MAX: Final = 20
SECRET_MIN: Final = 4
"""Shorter values are not masked: they are not secrets, and would match everywhere."""
TOKEN_MIN: Final = 8
"""A part of a secret that is so long is also masked where it stands alone."""
PLAIN_WORDS: Final = re.compile(r"[A-Za-z][a-z]{0,14}([-_][A-Za-z][a-z]{0,14})*")
"""Such as a misspelt field or the name of a header, which a refusal must show."""
SHELL_WORDS: Final = frozenset(("|", "||", "&&", ";", "<", ">", ">>", "2>&1"))
NEVER_RESOLVED: Final = frozenset(("opsgenie", "jira", "splunk", "victorops", "pagertree"))
"""Services of Apprise with incidents that a later message cannot name."""


def _url(text: str) -> str:
    """Validate a receiver's HTTP(S) URL. Raises ValueError, whose message omits the URL."""
    try:
        parts = urlsplit(text)
        fine = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
    except ValueError:
        fine = False
    if not fine or not text.isascii() or not text.isprintable() or " " in text:
        raise ValueError("is not the address of a receiver: write http://HOST/PATH or https://HOST/PATH")
    if parts.username is not None:
        raise ValueError("the URL must not contain a user name: write headers: {Authorization: ...}")
    return text


def _apprise_url(text: str) -> str:
    if "://" not in text:
        raise ValueError("is not a URL of Apprise: write SERVICE://...")
    if find_spec("apprise") is None:
        raise ValueError("needs Apprise: pip install 'blackstart[apprise]'")
    return text


def _header(text: str) -> str:
    if not text.isprintable() or not text.isascii():
        raise ValueError("a header is one line of ASCII")
    return text


def _text(pattern: str) -> WithJsonSchema:
    """The JSON schema of a string that must match ``pattern``; an unset variable in such a string is an error."""
    return WithJsonSchema({"type": "string", "pattern": pattern})


Url = Annotated[str, AfterValidator(_url), _text("^https?://[^ ]+$")]
AppriseUrl = Annotated[str, AfterValidator(_apprise_url), _text("^.+://.*$")]
Header = Annotated[str, AfterValidator(_header), _text("^[ -~]*$")]
Argument = Annotated[str, _text("^[^\\x00]*$")]
Seconds = Annotated[float, BeforeValidator(parse_duration), WithJsonSchema(as_schema(DURATION_PATTERN, DURATION_TEXT))]


class _Model(BaseModel):
    model_config = ConfigDict(extra="forbid", frozen=True, str_strip_whitespace=True)


class Receiver(_Model):
    """A receiver of alarms (webhook, command, Apprise or Alertmanager), or of fault annotations (Grafana)."""

    name: str = Field(pattern=r"^[A-Za-z0-9][\w.-]{0,63}$", description="name shown in the terminal and event log")
    webhook: Url | None = Field(default=None, description="a URL that takes a POST for each alarm and for its end")
    format: Literal["json", "slack"] = Field(default="json", description="the webhook's payload format")
    command: list[Argument] = Field(
        default=[], description="a program and its arguments, as a list or one line; no shell runs them"
    )
    apprise: AppriseUrl | None = Field(default=None, description="the Apprise URL of a mail or push service")
    alertmanager: Url | None = Field(default=None, description="the URL of an Alertmanager, without /api/v2")
    grafana: Url | None = Field(
        default=None, description="the URL of a Grafana; faults and game days become annotations"
    )
    headers: dict[str, Header] = Field(default={}, description="further headers of requests: {Authorization: ...}")
    timeout: Seconds = Field(default=10.0, ge=0.1, le=300, description="how long the receiver may take for its answer")
    heartbeat: Seconds | None = Field(
        default=None,
        ge=0,
        le=86400,
        description="interval between heartbeats while the canaries run; 0: never. "
        "Default: 1m for an Alertmanager, otherwise 0",
    )
    match: dict[str, str] = Field(
        default={},
        description="only alarms with all these labels, this severity or this endpoint; "
        "values that a vertical bar separates: any of them; an empty value: without the label",
    )
    gather: Seconds = Field(
        default=12.0,
        ge=0,
        le=600,
        description="Slack and Apprise: how long changes are gathered into one message. Unless it is 0, a page waits "
        "one interval longer (at most 1m) while other endpoints fail without an alarm yet, and a clearing one window "
        "longer while others answer again",
    )
    remind: Seconds | None = Field(
        default=None, ge=1, le=604800, description="Slack and Apprise: interval between reminders of firing alarms"
    )

    @property
    def is_read_by_people(self) -> bool:
        """Whether the receiver gets one message for an outage, instead of one for each alarm."""
        return self.format == "slack" or self.apprise is not None

    @property
    def services(self) -> list[str]:
        """The schemes of the Apprise URLs, of which there may be several."""
        return re.findall(r"(?:^|[\s,])(\w+)://", (self.apprise or "").lower())

    @property
    def is_pagerduty(self) -> bool:
        """Whether messages to the receiver open and resolve incidents."""
        return self.services == ["pagerduty"]

    @property
    def arguments(self) -> list[str]:
        """The command's program and arguments. One line is split as a shell would, unless it is a program's path."""
        if len(self.command) != 1 or shutil.which(self.command[0]):
            return self.command
        try:
            return shlex.split(self.command[0]) or self.command
        except ValueError:
            return self.command

    def objections(self) -> Iterator[str]:
        """What will not work as meant. These are no errors, since earlier releases have started with them."""
        if self.command and not shutil.which(self.arguments[0]):
            yield "has a 'command' whose program is not found, or may not be run"
        if len(self.command) == 1 and SHELL_WORDS.intersection(self.arguments):
            yield "has a 'command' with a pipe or a redirection, but no shell runs it: write [sh, -c, '...']"
        if "pagerduty" in self.services and not self.is_pagerduty:
            yield "cannot resolve incidents: give PagerDuty a receiver of its own"
        if self.is_pagerduty and self.heartbeat_s:
            yield "gets no heartbeats, since each would open an incident"
        if NEVER_RESOLVED.intersection(self.services):
            yield "opens incidents that must be resolved by hand: reach that service through an Alertmanager"

    @property
    def heartbeat_s(self) -> float:
        """Seconds between heartbeats to this receiver; 0 if it gets none."""
        if self.heartbeat is None:
            return REPEAT_S if self.alertmanager else 0.0
        return self.heartbeat

    @model_validator(mode="after")
    def is_one_thing(self) -> Receiver:
        """Validate that the receiver has exactly one delivery method, and only the options that apply to it."""
        if sum(map(bool, (self.webhook, self.command, self.apprise, self.alertmanager, self.grafana))) != 1:
            raise ValueError("a receiver has one of 'webhook', 'command', 'apprise', 'alertmanager' and 'grafana'")
        if 0 < self.heartbeat_s < 1:
            raise ValueError("a 'heartbeat' is at least 1s, or 0 for none")
        if self.heartbeat and self.grafana:
            raise ValueError("Grafana takes no 'heartbeat'")
        if self.format != "json" and self.webhook is None:
            raise ValueError("only a webhook has a 'format'")
        if self.headers and self.command:
            raise ValueError("a command has no 'headers'")
        if self.headers and self.apprise:
            raise ValueError("Apprise takes no 'headers'")
        if self.match and self.grafana:
            raise ValueError("Grafana gets no alarms, so it takes no 'match'")
        if self.model_fields_set & {"gather", "remind"} and not self.is_read_by_people:
            raise ValueError("'gather' and 'remind' are for 'format: slack' and 'apprise'")
        if any(not name.isascii() or not name.replace("-", "").isalnum() for name in self.headers):
            raise ValueError("the name of a header has letters, digits and -")
        return self


class NotifyFile(_Model):
    """A notify file: the receivers of alarm notifications."""

    version: Literal[1] = Field(description="of this format")
    link: Url | None = Field(default=None, description="a link in each notification; {endpoint} is the endpoint's name")
    receivers: list[Receiver] = Field(min_length=1, max_length=RECEIVERS_MAX)

    def warnings(self) -> list[str]:
        """What will not work as meant, whatever is watched."""
        return [f"receiver {receiver.name} {text}" for receiver in self.receivers for text in receiver.objections()]

    @model_validator(mode="after")
    def named_apart(self) -> NotifyFile:
        """Validate that receiver names are unique, as the event log identifies receivers by name."""
        names = [receiver.name for receiver in self.receivers]
        if twice := next((name for name in names if names.count(name) > 1), None):
            raise ValueError(f"two receivers are called '{twice}'")
        return self


class _Unsaid:
    """A placeholder that error messages show instead of a value that may be a secret."""

    def __repr__(self) -> str:
        return "the given value"


class _SecretKind(DocumentKind[NotifyFile]):
    def describe(self, document: Any, error: Any) -> str:
        return super().describe(document, error if error["input"] is None else {**error, "input": _Unsaid()})


KIND: Final = _SecretKind(
    name="notify file",
    model=NotifyFile,
    about="a notify file is a mapping with 'version' and 'receivers'",
    hints={"name": "is not a valid receiver name: letters, digits, '.', '-' and '_'"},
    others={"method": "a playbook", "zones": "a topology"},
)


class Secrets:
    """Values to mask in output: those of variables, and possible secrets in the file itself."""

    def __init__(self, used: Mapping[str, str], file: NotifyFile | None = None) -> None:
        hidden = {value: f"${{{name}}}" for name, value in used.items()}
        for text in _possible_secrets(file) if file else ():
            # An answer may quote a token without its "Bearer", or without the rest of its path.
            for part in (text, *re.findall(rf"[^\s/&=:@,]{{{TOKEN_MIN},}}", text)):
                hidden.setdefault(part, "***")
        spelled = {form: shown for text, shown in hidden.items() for form in (text, quote(text), quote(text, safe=""))}
        self._hidden = sorted(((t, s) for t, s in spelled.items() if len(t) >= SECRET_MIN), key=lambda it: -len(it[0]))

    def mask(self, text: str) -> str:
        """``text`` with secrets masked."""
        for secret, shown in self._hidden:
            text = text.replace(secret, shown)
        return text


def _possible_secrets(file: NotifyFile) -> Iterator[str]:
    yield urlsplit(file.link or "").query
    for receiver in file.receivers:
        address = urlsplit(receiver.webhook or receiver.alertmanager or receiver.grafana or "")
        yield from (address.path, address.query, receiver.apprise or "")
        yield from (*receiver.headers.values(), *receiver.arguments[1:])


def load(name: str, environment: Mapping[str, str] = os.environ) -> tuple[NotifyFile, Secrets]:
    """Read and check a notify file; ``-`` is standard input. Raises :class:`DocumentError` with every mistake."""
    path = Path(source.STANDARD_INPUT if name == "-" else name)
    text = source.read_text(path)
    variables = Variables(environment, settable=False)
    shown = source.name_of(path)
    try:
        file, document = KIND.read(text, shown, variables)
        problems: Sequence[str] = in_order(document.problems)
    except DocumentError as error:
        file, problems = None, error.problems
    if file is None or problems:
        hidden = Secrets(variables.used)
        raise DocumentError(shown, [_without_tokens(hidden.mask(problem), text) for problem in problems])
    return file, Secrets(variables.used, file)


def _without_tokens(problem: str, text: str) -> str:
    """Mask the URLs and tokens that a problem quotes from a file's text: a mistake can put them even in a key."""
    variables = re.findall(r"\$\{(\w+)(?:\}|:-)", text)

    def masked(match: re.Match[str]) -> str:
        is_harmless = match[0] in variables or PLAIN_WORDS.fullmatch(match[0])
        return "***" if match[0] in text and not is_harmless else match[0]

    return re.sub(rf"\w+://[^\s']*\w|[\w+-]{{{TOKEN_MIN},}}", masked, problem)
