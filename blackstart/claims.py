"""Claims, and the one function that turns them into a verdict.

Game days, audits, sweeps, experiments and ``check`` each state their result as a list of claims. :func:`decide` gives
the verdict's word and its first sentence, by these rules in order:

1. a claim is refuted: ``failed``, however the command ended;
2. a claim is untested: ``invalid``;
3. the command was stopped: ``aborted`` or ``interrupted``;
4. no claim held: ``invalid``;
5. ``passed``.

A claim that is excluded or accepted does not count in the first two rules, but the sentence names it.

The pytest plug-in uses this module, so it imports nothing but the standard library.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Literal, NamedTuple

from blackstart._shared.phrases import counted, shortened
from blackstart.errors import ExitCode
from blackstart.excuses import Excused

Word = Literal["passed", "failed", "aborted", "interrupted", "invalid"]
State = Literal["held", "refuted", "untested"]

EXIT_CODES: dict[Word, int] = {
    "passed": ExitCode.PASSED.value,
    "failed": ExitCode.FAILED.value,
    "aborted": ExitCode.INCONCLUSIVE.value,
    "interrupted": ExitCode.INCONCLUSIVE.value,
    "invalid": ExitCode.INCONCLUSIVE.value,
}
NAMED_MAX = 8
"""How many things of one kind the first sentence names; it counts the rest."""
UNTESTED = "untested:"
"""The prefix of an untested claim's label, so that accepting a lack of evidence never accepts a violation."""


@dataclass(frozen=True)
class Claim:
    """One statement about the system under test, and what the evidence says of it."""

    id: str
    """The same in every run, and without spaces."""
    state: State
    text: str = ""
    """A clause for the first sentence: what was proved, what went wrong, or why it is untested. A claim that held may
    have none."""
    evidence: int = 0
    """How many observations it rests on, such as operations, readings or plays."""
    excused: tuple[Excused, ...] = ()
    excluded: bool = False
    """It is untested because the user left it out, as with ``--only``, or because an excuse waives it."""
    stopped: bool = False
    """It is untested because the command was stopped."""
    accepted: bool = False

    @property
    def label(self) -> str:
        """What the user writes to accept it."""
        if self.state == "untested":
            return UNTESTED + self.id
        return self.id

    @property
    def blocks(self) -> bool:
        """Whether it keeps the verdict from being ``passed``."""
        return self.state != "held" and not self.excluded and not self.accepted


class Stop(NamedTuple):
    """The reason why a command ended early. ``interrupted`` is by a person."""

    word: Literal["aborted", "interrupted"]
    reason: str


class Decision(NamedTuple):
    """A verdict, with the sentence that explains it and the claims that it rests on."""

    word: Word
    sentence: str
    claims: list[Claim]
    """The claims as they counted: with the user's acceptances, and untested where they lack evidence."""

    @property
    def exit_code(self) -> int:
        return EXIT_CODES[self.word]


def decide(
    claims: Iterable[Claim], subject: str, setting: str = "", accepted: Collection[str] = (), stop: Stop | None = None
) -> Decision:
    """The verdict on ``claims``, which come weightiest first.

    The sentence is about ``subject`` (``The database``) in a ``setting`` (``when zone b lost power``). ``accepted`` are
    the labels that the user accepts.
    """
    claims = [_as_counted(claim, accepted) for claim in claims]
    word = _word(claims, stop)
    clauses = [_main_clause(word, claims, subject, setting, stop), *_reservations(word, claims)]
    return Decision(word, "; ".join(clauses) + ".", claims)


def as_id(name: str) -> str:
    """A name as an id that a shell takes without quotes: ``probe: up (after)`` becomes ``probe:up-after``."""
    return re.sub(r"[^\w.:/]+", "-", name.replace(": ", ":")).strip("-")


def excused_by(claims: Iterable[Claim]) -> list[Excused]:
    """All that was excused, each once."""
    found: list[Excused] = []
    for claim in claims:
        found.extend(claim.excused)
    return list(dict.fromkeys(found))


def _as_counted(claim: Claim, accepted: Collection[str]) -> Claim:
    if claim.state == "held" and claim.evidence < 1:
        claim = replace(claim, state="untested", text=f"there is no evidence for {claim.id}")
    if claim.state != "held" and claim.label in accepted:
        claim = replace(claim, accepted=True)
    return claim


def _blocking(claims: Sequence[Claim], state: State) -> list[Claim]:
    return [claim for claim in claims if claim.state == state and claim.blocks]


def _word(claims: Sequence[Claim], stop: Stop | None) -> Word:
    if _blocking(claims, "refuted"):
        return "failed"
    untested = _blocking(claims, "untested")
    if stop is not None and all(claim.stopped for claim in untested):
        return stop.word
    if untested:
        return "invalid"
    if not any(claim.state == "held" for claim in claims):
        return "invalid"
    return "passed"


def _main_clause(word: Word, claims: Sequence[Claim], subject: str, setting: str, stop: Stop | None) -> str:
    if word == "failed":
        return f"{subject} failed: {_in_setting(setting, _blocking(claims, 'refuted'))}"
    held = [claim for claim in claims if claim.state == "held"]
    if word == "passed":
        return f"{subject} passed: {_in_setting(setting, held)}"
    if stop is not None and word == stop.word:
        return f"The run was {stop.word}: {stop.reason.rstrip('.')}"
    untested = _blocking(claims, "untested")
    if not untested:
        return f"{subject} was not tested: nothing was checked"
    return f"{subject} was not fully tested: {untested[0].text.rstrip('.')} [{untested[0].label}]"


def _in_setting(setting: str, claims: Sequence[Claim]) -> str:
    texts = dict.fromkeys(claim.text for claim in claims if claim.text)
    outcome = shortened(list(texts), limit=NAMED_MAX)
    if not outcome:
        outcome = f"{shortened([claim.id for claim in claims])} {claims[0].state}"
    if not setting:
        return outcome
    return f"{setting}, {outcome}"


def _reservations(word: Word, claims: Sequence[Claim]) -> list[str]:
    """The clauses that name what the main clause does not cover."""
    untested = [claim.label for claim in _blocking(claims, "untested") if not claim.stopped]
    heading = "gaps"
    if word == "invalid":
        # The main clause has explained the first.
        untested = [label for label in untested if label != _blocking(claims, "untested")[0].label]
        heading = "other gaps"
    groups = {
        heading: untested,
        "accepted": [claim.label for claim in claims if claim.accepted],
        "left out": [claim.id for claim in claims if claim.excluded],
        "excused": _excuses(word, claims),
    }
    clauses = []
    for title, names in groups.items():
        if names:
            clauses.append(f"{title}: {shortened(list(dict.fromkeys(names)), limit=NAMED_MAX)}")
    held = sum(claim.state == "held" for claim in claims)
    if word == "invalid" and held:
        clauses.append(counted(held, "other claim") + " held")
    return clauses


def _excuses(word: Word, claims: Sequence[Claim]) -> list[str]:
    """The ids of the excuses that were used. A pass also says what the first of them let through, unless a claim's
    own text does."""
    excused = excused_by(claims)
    names = list(dict.fromkeys(use.excuse for use in excused))
    told = {claim.text for claim in claims if claim.state == "held"}
    if word == "passed" and names and excused[0].what not in told:
        names[0] += f" ({excused[0].what})"
    return names
