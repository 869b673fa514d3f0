"""``audit.json``, version 1. Within a schema number fields are added, never renamed or removed."""

from __future__ import annotations

import shlex
from typing import Literal

import msgspec

from blackstart.claims import EXIT_CODES, Word
from reports.phrases import counted

KINDS = {
    "loss": "Lost writes",
    "down": "A service stays down",
    "recovery": "Routes do not recover",
    "overload": "Lasting overload",
    "hang": "No timeout",
    "cache": "Hard dependency on a cache",
}
"""The kinds of finding, worst first."""


class Cell(msgspec.Struct, frozen=True):
    """What one fault did to one route. ``error`` is the most frequent."""

    effect: Literal["unaffected", "slower", "errors", "hangs", "unknown"]
    text: str
    requests: int = 0
    errors: int = 0
    error: str = ""


class Writes(msgspec.Struct, frozen=True):
    acknowledged: int
    lost: int
    lost_s: float | None

    @property
    def summary(self) -> str:
        period = f" ({self.lost_s:.2g} s of writes)" if self.lost_s else ""
        verb = "is" if self.lost == 1 else "are"
        return f"{self.lost:,} of {self.acknowledged:,} acknowledged writes {verb} lost{period}"


class Outcome(msgspec.Struct, kw_only=True):
    """One experiment. ``recovery_s`` is None if it had not recovered after ``waited_s``."""

    name: str
    title: str
    run: str
    routes: dict[str, Cell]
    recovery_s: float | None
    waited_s: float
    retries: list[str] = []
    writes: Writes | None = None
    settings: list[str] = []

    @property
    def recovery(self) -> str:
        return f"not in {self.waited_s:g} s" if self.recovery_s is None else f"{self.recovery_s:.1f} s"


class Finding(msgspec.Struct, kw_only=True):
    """What was seen at least twice. ``id`` is the same in every audit; paths are relative to the audit's directory."""

    id: str
    kind: str
    what: str
    affected: list[str]
    experiments: list[str]
    run: str
    playbook: str
    targets: str
    detail: str = ""
    accepted: bool = False


class Untested(msgspec.Struct, frozen=True):
    """With ``blocks``, it should have been testable, so the audit cannot pass unless it is accepted."""

    id: str
    why: str
    blocks: bool = False


class ServiceInfo(msgspec.Struct, frozen=True):
    name: str
    tier: int
    store: str
    cache: bool
    restart_policy: bool


class Audit(msgspec.Struct, kw_only=True):
    schema: int = 1
    project: str
    verdict: Word = "invalid"
    exit_code: int = 3
    headline: str = ""
    directory: str = ""
    command: str = "blackstart audit"
    """With the options that decide what the copy is."""
    seconds: float = 0.0
    findings: list[Finding] = []
    untested: list[Untested] = []
    accepted: list[str] = []
    services: list[ServiceInfo] = []
    dependencies: list[tuple[str, str]] = []
    routes: dict[str, float] = {}
    """The median latency without a fault, in milliseconds."""
    experiments: list[Outcome] = []

    def add(self, finding: Finding) -> None:
        finding.accepted = finding.id in self.accepted
        self.untested = [it for it in self.untested if it.id != f"untested:{finding.id}"]
        self.findings = sorted([*self.findings, finding], key=lambda it: (it.accepted, list(KINDS).index(it.kind)))

    def gaps(self) -> list[Untested]:
        return [it for it in self.untested if it.blocks and it.id not in self.accepted]

    def repeat(self, finding: Finding) -> str:
        files = ["--play", f"{self.directory}/{finding.playbook}", "--targets", f"{self.directory}/{finding.targets}"]
        return f"{self.command} {shlex.join(files)}"

    def conclude(self, cut_short: Literal["interrupted", "aborted"] | None = None) -> None:
        new = sum(not it.accepted for it in self.findings)
        proved = self.experiments and not self.gaps()
        self.verdict = "failed" if new else cut_short or ("passed" if proved else "invalid")
        self.exit_code = EXIT_CODES[self.verdict]
        found = counted(new, "finding") if new else "No findings"
        accepted = f", besides {len(self.findings) - new} accepted," if len(self.findings) > new else ""
        scope = f"{counted(len(self.services), 'service')} and {counted(len(self.routes), 'route')}"
        self.headline = f"{found}{accepted} in {counted(len(self.experiments), 'experiment')} on {scope}."
        self.headline += " The audit is incomplete." if cut_short or not proved else ""
