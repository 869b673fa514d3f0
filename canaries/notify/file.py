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
from difflib import get_close_matches
from importlib.util import find_spec
from pathlib import Path
from typing import Annotated, Any, Final, Literal, get_args
from urllib.parse import urlsplit

from pydantic import AfterValidator, BaseModel, ConfigDict, Field, WithJsonSchema, model_validator

from blackstart._shared.documents import source
from blackstart._shared.documents.check import DocumentKind
from blackstart._shared.documents.plain import LongDuration, Seconds
from blackstart._shared.documents.problems import DocumentError, in_order
from blackstart._shared.documents.variables import Variables
from blackstart._shared.masking.values import TOKEN_MIN, Secrets, hidden, secrets_of, with_names
from canaries.notify.labelling import Match
from canaries.notify.outbox import REPEAT_S
from reports.rundir.vocabulary.alarms import Severity

EXAMPLE: Final = Path(__file__).parent / "example.yaml"
NO_HEARTBEAT: Final = "nobody would notice the monitor's death: give a receiver 'heartbeat: 1m', and let it miss that"
RECEIVERS_MAX: Final = 20
PLAIN_WORDS: Final = re.compile(r"[A-Za-z][a-z]{0,14}([-_][A-Za-z][a-z]{0,14})*")
"""Such as a misspelt field or the name of a header, which a refusal must show."""
SHELL_WORDS: Final = frozenset(("|", "||", "&&", ";", "<", ">", ">>", "2>&1"))
SEVERITIES: Final = get_args(Severity)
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
    heartbeat: LongDuration | None = Field(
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
    practice: bool = Field(
        default=False, description="it also gets the alarms that a game day expects or allows, and so is proven by it"
    )
    gather: Seconds | None = Field(
        default=None,
        ge=0,
        le=600,
        description="Slack and Apprise: how long each message waits for further changes of its incident. "
        "Default: a page does not wait, and an update 45s",
    )
    remind: LongDuration | None = Field(
        default=None,
        ge=1,
        le=604800,
        description="Slack and Apprise: interval between reminders of an incident that nobody has acknowledged",
    )

    @property
    def is_read_by_people(self) -> bool:
        """Whether the receiver gets incidents, instead of alarms."""
        return self.format == "slack" or self.apprise is not None

    @property
    def takes_practice(self) -> bool:
        return self.practice or bool(self.match.get("game_day"))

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

    def flaws(self) -> Iterator[tuple[str, str]]:
        """Why it would miss a page, whatever is watched, each with the name of its field."""
        if self.command and not shutil.which(self.arguments[0]):
            yield "command", "its program is not found, or may not be run"
        if self.is_pagerduty and self.heartbeat_s:
            yield "heartbeat", "each would open an incident at PagerDuty: give it to another receiver"
        for severity in sorted(Match(self.match).choices.get("severity", set()).difference(SEVERITIES)):
            for meant in get_close_matches(severity, SEVERITIES, cutoff=0.8):
                yield "match", f"has a misspelt severity: write '{meant}'"

    def objections(self) -> Iterator[str]:
        """What will not work as meant, though every page arrives."""
        if "pagerduty" in self.services and not self.is_pagerduty:
            yield "cannot resolve incidents: give PagerDuty a receiver of its own"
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
        if len(self.command) == 1 and SHELL_WORDS.intersection(self.arguments):
            raise ValueError("no shell runs a 'command': for a pipe or a redirection, write [sh, -c, '...']")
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
    link: Url | None = Field(
        default=None, description="in each message, with {incident} or {endpoint}. Default: the incident's page"
    )
    receivers: list[Receiver] = Field(min_length=1, max_length=RECEIVERS_MAX)

    @property
    def paged(self) -> list[Receiver]:
        """The receivers of alarms."""
        return [receiver for receiver in self.receivers if receiver.grafana is None]

    def warnings(self) -> list[str]:
        """What will not work as meant, though every page arrives."""
        return [f"receiver {receiver.name} {text}" for receiver in self.receivers for text in receiver.objections()]

    @property
    def has_heartbeat(self) -> bool:
        return any(receiver.heartbeat_s for receiver in self.receivers)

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
    masks_its_secrets=True,
    model=NotifyFile,
    about="a notify file is a mapping with 'version' and 'receivers'",
    hints={"name": "is not a valid receiver name: letters, digits, '.', '-' and '_'"},
    others={"method": "a playbook", "zones": "a topology"},
)


def _possible_secrets(file: NotifyFile) -> Iterator[str]:
    texts = [urlsplit(file.link or "").query]
    for receiver in file.receivers:
        address = urlsplit(receiver.webhook or receiver.alertmanager or receiver.grafana or "")
        texts += [address.path, address.query, receiver.apprise or "", *receiver.headers.values()]
        texts += receiver.arguments[1:]
    for text in texts:
        yield text
        # An answer may quote a token without its "Bearer", or without the rest of its path.
        yield from re.findall(rf"[^\s/&=:@,]{{{TOKEN_MIN},}}", text)


def load(name: str, environment: Mapping[str, str] = os.environ) -> tuple[NotifyFile, Secrets]:
    """Read and check a notify file; ``-`` is standard input. Raises :class:`DocumentError` with every mistake."""
    path = Path(source.STANDARD_INPUT if name == "-" else name)
    text = source.read_text(path)
    variables = Variables(environment, settable=False)
    shown = source.name_of(path)
    try:
        file, document = KIND.read(text, shown, variables)
        document.refuse_unset()
        for index, receiver in enumerate(file.receivers if file else ()):
            for field, flaw in receiver.flaws():
                document.problems.append(f"{document.where(('receivers', index, field))}: {flaw}")
        problems: Sequence[str] = in_order(document.problems)
    except DocumentError as error:
        file, problems = None, error.problems
    if file is None or problems:
        raise DocumentError(shown, [_without_tokens(with_names(problem, variables.used), text) for problem in problems])
    return file, hidden(_possible_secrets(file)) | secrets_of(variables.used)


def _without_tokens(problem: str, text: str) -> str:
    """Mask the URLs and tokens that a problem quotes from a file's text: a mistake can put them even in a key."""
    variables = re.findall(r"\$\{(\w+)(?:\}|:-)", text)

    def masked(match: re.Match[str]) -> str:
        is_harmless = match[0] in variables or PLAIN_WORDS.fullmatch(match[0])
        return "***" if match[0] in text and not is_harmless else match[0]

    return re.sub(rf"\w+://[^\s']*\w|[\w+-]{{{TOKEN_MIN},}}", masked, problem)
