"""Defines the format of ``audit.json``, which holds an audit's experiments, findings and what it has not tested.

This is version 1. Within a schema number fields are added, never renamed or removed.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Literal

import msgspec

from blackstart._shared.phrases import counted, listed
from blackstart.claims import UNTESTED, Claim, Decision, Stop, Word, decide
from blackstart.excuses import Excused
from reports.judges.alerts.grading import UNNOTICED, word_for_telling
from reports.judges.checkers.application_writes import fates_in_words
from reports.judges.words.rehearsals import wording_of
from reports.rundir.verdict import AlertGrade

ALERT_WITHIN_S = 900.0
KINDS = {
    "loss": "Lost writes",
    "unfinished": "Work is never finished",
    "corrupt": "A damaged database",
    "ephemeral": "Data outside a volume",
    "restore": "The backup does not restore",
    "duplicate": "Work done twice",
    "invariant": "A broken invariant",
    "upgrade": "An unsafe upgrade",
    "down": "A service stays down",
    "recovery": "Routes do not recover",
    "surge": "No recovery from a surge",
    "overload": "Lasting overload",
    "late": "Writes appear late",
    "hang": "No timeout",
    "cache": "Hard dependency on a cache",
    "stop": "An unclean stop",
    "unnoticed": "Harm without an alert",
}
"""The kinds of finding, worst first."""
_CLAUSES = {
    "loss": "{} loses writes",
    "unfinished": "{} drops the job that it holds when it dies",
    "corrupt": "a database of {} is damaged",
    "ephemeral": "'down' and 'up' lose the data of {}",
    "duplicate": "writes are duplicated around a fault of {}",
    "invariant": "what the locustfile states is untrue around a fault of {}",
    "late": "writes appear late around a fault of {}",
    "down": "{} stays down",
    "recovery": "routes do not recover after a fault of {}",
    "overload": "routes stay slow after a fault of {}",
    "hang": "requests hang without {}",
    "cache": "routes fail while {} is down",
    "unnoticed": "a fault of {} pages nobody",
}
"""A finding in the first sentence, with the service that its id names."""
OR = "+"
"""No service has it in its name."""
WITHOUT_FAULT = "without-fault"
"""In the place of a service, in the id of a finding that needs no fault."""
_CAUSES = {
    ("loss", "disk-full"): "writes are confirmed and lost while the disk of {} is full",
    ("loss", "unreachable"): "writes are confirmed and lost while {} does not answer",
    ("unfinished", "stop"): "{} drops the job that it holds when it is stopped",
    ("unfinished", "after"): "{} drops jobs that fail without {}",
    ("duplicate", "after"): "{} does jobs twice when calls to {} fail",
}
"""By the first and the third part of an id such as ``loss:db:disk-full``."""
_WITHOUT_FAULT = {
    "loss": "writes are lost",
    "duplicate": "writes are duplicated",
    "late": "writes appear late",
    "invariant": "what the locustfile states is untrue",
}


class Cell(msgspec.Struct, frozen=True):
    """The effect of one fault on one HTTP route: a cell in an audit's table of routes by fault.

    ``error`` is the most frequent.
    """

    effect: Literal["unaffected", "slower", "errors", "hangs", "unknown"]
    text: str
    requests: int = 0
    errors: int = 0
    error: str = ""


class Writes(msgspec.Struct, frozen=True):
    """The numbers of acknowledged and lost writes, and how many seconds of writes were lost."""

    acknowledged: int
    lost: int
    lost_s: float | None

    @property
    def summary(self) -> str:
        period = f" ({self.lost_s:.2g} s of writes)" if self.lost_s else ""
        verb = "is" if self.lost == 1 else "are"
        return f"{self.lost:,} of {self.acknowledged:,} acknowledged writes {verb} lost{period}"


class Control(msgspec.Struct, kw_only=True):
    """A data loss that an audit has planted, to test whether its journeys notice it.

    It is planted by putting volumes back to an earlier state.
    """

    volumes: list[tuple[str, str]]
    """Each with its service and its path."""
    noticed_by: list[str] = []
    planted: int = 0
    missing: int = 0
    """How many writes of these journeys were lost, and how many of them their reads lacked."""
    trouble: str = ""
    """Why a journey could not have noticed."""
    seconds: float = 0.0

    @property
    def clause(self) -> str:
        loss = f"a planted loss of {volumes_in_words(self.volumes)}"
        if not self.noticed_by:
            return f"{loss} was not seen, so no journey tests that data"
        seen = f"{loss} was seen by {listed(self.noticed_by)} ({self.missing} of {self.planted} writes"
        if self.missing < self.planted:
            return f"{seen}; a cache that outlasts a restart hides those that were read before)"
        return f"{seen})"


def volumes_in_words(volumes: Iterable[tuple[str, str]]) -> str:
    return listed([f"{service}:{path}" for service, path in volumes])


class Outcome(msgspec.Struct, kw_only=True):
    """The result of one experiment of an audit: what its fault did to routes and writes, and how long recovery took.

    ``recovery_s`` is None if the project had not recovered after ``waited_s``.
    """

    name: str
    title: str
    run: str
    routes: dict[str, Cell]
    recovery_s: float | None
    waited_s: float
    retries: list[str] = []
    writes: Writes | None = None
    journey: dict[str, int] = {}
    """The journeys' writes: how many were ``acknowledged``, and the counts of their check."""
    settings: list[str] = []
    excused: list[Excused] = []
    intact: list[str] = []
    """The SQLite files that passed their integrity check afterwards."""
    kept: list[str] = []
    """Of ``recreate``: the stores and journeys whose writes the new containers still had."""
    is_final: bool = False
    """Whether the wait for recovery was ended because nothing would start a service that had exited."""
    plays: int = 1
    seconds: float = 0.0
    """With its replays."""
    claim: str = ""
    """What it could have refuted."""
    evidence: dict[str, int] = {}
    """What it has looked at in all its plays: how many of each ``container``, ``request``, ``write`` and ``file``."""
    tests_journeys: bool = False
    """Whether it cuts the power of a volume in which a control has found the journeys' data."""
    notes: list[str] = []
    """Of a rehearsal: what it has shown, and its limits."""

    @property
    def proof(self) -> str:
        """What it has proved about data, as a clause; empty if nothing."""
        if self.kept:
            return f"the writes of {listed(self.kept)} outlasted 'down' and 'up'"
        if not self.name.startswith("power-off:") or self.settings:
            return ""
        service = self.name.split(":")[1]
        cuts = "a power cut" if self.plays == 1 else f"{self.plays} power cuts"
        if self.writes is not None and not self.writes.lost:
            return f"{service} kept {counted(self.writes.acknowledged, 'write')} of the audit's own through {cuts}"
        if self.tests_journeys and self.journey and not fates_in_words(self.journey):
            return f"{counted(self.journey['acknowledged'], 'write')} of the journeys outlasted {cuts} of {service}"
        return ""

    @property
    def recovery(self) -> str:
        if "stage" in self.evidence:
            return "–"  # a restore or an upgrade has several times, which its notes give
        if self.recovery_s is not None:
            return f"{self.recovery_s:.1f} s"
        return "never" if self.is_final else f"not in {self.waited_s:g} s"

    @property
    def evidence_in_words(self) -> str:
        return ", ".join(counted(count, kind) for kind, count in self.evidence.items())

    def as_claim(self) -> Claim:
        """That the experiment showed no flaw."""
        evidence = sum(self.evidence.values())
        return Claim(self.name, "held", evidence=evidence, excused=tuple(dict.fromkeys(self.excused)))


class AlertOutcome(msgspec.Struct, kw_only=True):
    """How the project's own alerts did in one experiment."""

    name: str
    title: str
    run: str
    grade: AlertGrade
    is_late: bool = False
    """Whether its alert was pending, and would have fired later than ``--alert-within`` allows."""

    @property
    def is_unnoticed(self) -> bool:
        return self.grade.grade in UNNOTICED or self.is_late

    @property
    def sentence(self) -> str:
        return f"When {self.title}: {self.grade.text}."

    def as_claim(self, pages: str) -> Claim:
        """That the experiment was played. What the alerts missed is said, but is a finding only on request."""
        nobody = f"nobody is {word_for_telling(pages)}" + (" in time" if self.is_late else "")
        text = f"{nobody} when {self.title}" if self.is_unnoticed else ""
        return Claim(self.name, "held", text, evidence=self.grade.harm.sent)


class Finding(msgspec.Struct, kw_only=True):
    """A weakness that an audit has shown, with the experiments that show it and the remedy.

    It was ``seen`` in so many of the first experiment's ``plays``.

    ``id`` is the same in every audit; paths are relative to the audit's directory.
    """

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
    seen: int = 2
    plays: int = 2
    log: str = ""
    """The lines of the services' logs that explain it."""
    remedy: str = ""
    is_minor: bool = False
    """Whether it ranks after all others, as a hang that a proxy ends after its default minute."""
    labels: list[str] = []
    """What accepts it for the experiments that have shown it, and for no others. Set when the audit ends."""

    @property
    def evidence(self) -> str:
        """``detail`` and ``log``, which are the same for a service that stays down."""
        return "\n".join(filter(None, dict.fromkeys([self.detail, self.log])))

    @property
    def services(self) -> list[str]:
        """The service that its id names; several if the evidence cannot tell which of them is to blame."""
        return self.id.split(":")[1].split(OR)

    def as_claim(self) -> Claim:
        return Claim(self.id, "refuted", self._clause(), self.seen, accepted=self.accepted)

    def _clause(self) -> str:
        if rehearsed := wording_of(self.id):
            return rehearsed.failure
        service, cause = " or ".join(self.services), self.id.split(":")[2:]
        if service == WITHOUT_FAULT:
            return f"{_WITHOUT_FAULT[self.kind]} without any fault"
        if self.id == "recovery:recreate":
            return "routes do not recover after 'down' and 'up'"
        if cause and (clause := _CAUSES.get((self.kind, cause[0]))):
            return clause.format(service, cause[-1])
        return _CLAUSES[self.kind].format("all services" if service == "all" else service)


def one_of(services: Iterable[str]) -> str:
    """Names in a finding's id each service that may be to blame: ``mailer+worker``."""
    return OR.join(sorted(services))


def label_of(finding_id: str, experiment: str) -> str:
    """What accepts a finding in one experiment, whose name has the fault and the caller: ``hang:db@cut:web:db``."""
    return as_label(f"{finding_id}@{experiment}")


def as_label(text: str) -> str:
    """The text without the characters that have a meaning in the file for ``--accept``."""
    return re.sub(r"[\s,;#]+", "-", text)


def _worst_first(finding: Finding) -> tuple[bool, bool, int, str]:
    return finding.accepted, finding.is_minor, list(KINDS).index(finding.kind), finding.id


class Untested(msgspec.Struct, frozen=True):
    """Something that an audit has not tested, and why.

    With ``blocks``, the audit cannot pass unless it is accepted. Otherwise the user or an excuse left it out.
    """

    id: str
    why: str
    blocks: bool = False
    excused: tuple[Excused, ...] = ()

    def as_claim(self) -> Claim:
        name = self.id.removeprefix(UNTESTED)
        if name == "only":
            name = "other-experiments"  # the stored id names the option, which reads badly in a sentence
        elif name == "budget":
            name = "experiments-beyond-the-budget"
        return Claim(name, "untested", self.why, excused=self.excused, excluded=not self.blocks)


class ServiceInfo(msgspec.Struct, frozen=True):
    """One service of the audited project."""

    name: str
    tier: int
    store: str
    cache: bool
    restart_policy: bool
    purpose: str = ""
    """What a store that is often a cache counts as, and why."""


class Dependency(msgspec.Struct, frozen=True):
    """A dependency of one service of an audited project on another, which was seen or is declared.

    ``use`` says what used it without a fault.
    """

    caller: str
    service: str
    use: Literal["load", "jobs", "background", "none"]
    by: list[str] = []
    """The routes that were measured to use it."""
    advice: str = ""


class TimeSpent(msgspec.Struct, frozen=True):
    """How long one phase of an audit took."""

    phase: str
    seconds: float
    detail: str = ""
    """What the copies have done meanwhile, all of them together."""


class Audit(msgspec.Struct, kw_only=True):
    """The result of an audit: the contents of ``audit.json``."""

    schema: int = 1
    project: str
    verdict: Word = "invalid"
    exit_code: int = 3
    headline: str = ""
    directory: str = ""
    command: str = "blackstart audit"
    """With the options that decide what the copy is."""
    load_options: str = ""
    """Those that decide what the load is."""
    rehearsal_options: dict[str, str] = {}
    """By experiment, the option that asks for it."""
    seconds: float = 0.0
    times: list[TimeSpent] = []
    copies: int = 1
    beyond_budget: int = 0
    """How many experiments ``--budget`` has left out."""
    log: str = ""
    """If the copy did not work: the lines of its logs that say why, and below, the run that has shown it."""
    run: str = ""
    findings: list[Finding] = []
    untested: list[Untested] = []
    accepted: list[str] = []
    services: list[ServiceInfo] = []
    dependencies: list[tuple[str, str]] = []
    links: list[Dependency] = []
    journeys: list[str] = []
    routes: dict[str, float] = {}
    """The median latency without a fault, in milliseconds."""
    experiments: list[Outcome] = []
    claims: list[Claim] = []
    alerts: list[AlertOutcome] = []
    controls: list[Control] = []
    unclean_stops: list[str] = []
    """The services that did not end at their stop signal, and were killed."""
    pages: str = ""
    """The selector of the alerts that page; empty if the user has not said which do."""
    alert_within_s: float = ALERT_WITHIN_S

    def _broad_acceptance(self, finding_id: str) -> str:
        """The id that accepts a finding in every experiment, if the user has given one."""
        ids = [finding_id]
        if finding_id.startswith("loss:"):
            ids.append(":".join(finding_id.split(":")[:2]))  # whatever the cause
        return next((broad for broad in ids if broad in self.accepted), "")

    def accepts(self, finding_id: str, experiments: Iterable[str]) -> bool:
        """Whether the user accepts a finding: by its id wherever it is seen, or else in each of these experiments."""
        if self._broad_acceptance(finding_id):
            return True
        return all(label_of(finding_id, experiment) in self.accepted for experiment in experiments)

    def add(self, finding: Finding) -> None:
        finding.accepted = self.accepts(finding.id, finding.experiments)
        # What another experiment has seen once is this finding, unless only some experiments' are accepted.
        if not finding.accepted or finding.id in self.accepted:
            self.untested = [it for it in self.untested if it.id != f"untested:{finding.id}"]
        self.findings = sorted([*self.findings, finding], key=_worst_first)

    def leave_untested(self, gap: Untested) -> None:
        """Add a gap once. It takes the place of one with its label that would not have kept the audit from passing."""
        if gap.blocks:
            self.untested = [other for other in self.untested if other.blocks or other.id != gap.id]
        if gap not in self.untested:
            self.untested.append(gap)

    def gaps(self) -> list[Untested]:
        return [it for it in self.untested if it.blocks and it.id not in self.accepted]

    def proof_of(self, outcome: Outcome) -> str:
        """What an experiment has proved about data. Once a service has lost writes, keeping others was luck."""
        services = outcome.name.split(":")[1:2]
        if any(finding.id == f"loss:{service}" for finding in self.findings for service in services):
            return ""
        return outcome.proof

    def repeat(self, finding: Finding) -> str:
        if finding.experiments == ["baseline"]:
            return f"{self.command} {self.load_options}".rstrip()
        if not finding.playbook:
            required = self._alert_options() if finding.kind == "unnoticed" else ""
            required = self.rehearsal_options.get(finding.experiments[0], required)
            return " ".join(
                filter(None, [self.command, self.load_options, required, f"--only={finding.experiments[0]}"])
            )
        files = ["--play", f"{self.directory}/{finding.playbook}", "--targets", f"{self.directory}/{finding.targets}"]
        return f"{self.command} {shlex.join(files)}"

    def _alert_options(self) -> str:
        options = ["--require-alerts"]
        if self.pages:
            options.append(f"--pages={self.pages}")
        if self.alert_within_s != ALERT_WITHIN_S:
            options.append(f"--alert-within={self.alert_within_s:g}s")
        return shlex.join(options)

    def conclude(self, stop: Stop | None = None) -> None:
        """Decide the verdict. ``stop`` says why the series ended early."""
        decision = self.decision(stop)
        self.verdict, self.headline, self.claims = decision
        self.exit_code = decision.exit_code
        for finding in self.findings:
            finding.labels = [label_of(finding.id, experiment) for experiment in finding.experiments]
            if broad := self._broad_acceptance(finding.id):
                self.headline += f" Accepting {broad} has covered {listed(finding.experiments)}."

    def decision(self, stop: Stop | None) -> Decision:
        scope = f"{counted(len(self.services), 'service')} and {counted(len(self.routes), 'route')}"
        played = len(self.experiments) + len(self.alerts)
        experiments = counted(played + self.beyond_budget, "experiment")
        if self.beyond_budget:
            experiments = f"{played} of {experiments}"
        setting = f"in {experiments} on {scope}"
        if not self.services:
            setting = ""
        elif stop is not None:
            setting += f", before the audit was {stop.word}"
        return decide(self._claims(stop), "The project", setting, self.accepted, stop)

    def _claims(self, stop: Stop | None) -> Iterator[Claim]:
        yield from (finding.as_claim() for finding in self.findings)
        clause = "nothing new was found" if self.findings else "nothing was found"
        involved = {name for finding in self.findings if not finding.accepted for name in finding.experiments}
        # Lost writes first: the first sentence gives the figures of the first excuse.
        for outcome in sorted(self.experiments, key=lambda outcome: (not outcome.proof, outcome.writes is None)):
            if outcome.name not in involved:
                yield replace(outcome.as_claim(), text=self.proof_of(outcome) or clause)
        for alerted in self.alerts:
            if alerted.name not in involved:
                claim = alerted.as_claim(self.pages)
                yield replace(claim, text=claim.text or clause)
        for gap in self.untested:
            yield replace(gap.as_claim(), stopped=stop is not None)
