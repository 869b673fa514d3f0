"""The weaknesses that one run of an experiment can suggest, and their ids. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from blackstart._shared.phrases import shortened
from chaos.audit.judging.ending import Symptom
from chaos.audit.judging.observation import Observation
from chaos.audit.model.layout import Layout
from chaos.audit.model.stores import client_of
from chaos.audit.planning.series import UNREACHABLE, Experiment
from reports.judges.audit import WITHOUT_FAULT, one_of
from reports.judges.checkers.application_writes import fates_in_words
from reports.judges.checkers.workloads.journey import DUPLICATED, LATE, LOST, NEVER_FINISHED
from reports.judges.words.wording import failed_check
from reports.rundir import CheckResult, Finding

LASTING = ("down", "recovery", "overload")
"""The kinds of finding that outlast the fault."""
FACTS = ("loss", "unfinished", "corrupt", "ephemeral", "duplicate", "invariant", "down", "recovery")
"""The kinds of which one conclusive sighting is a finding. The others depend on timing, and must be seen twice."""
TIMED = ("overload", "late")
"""The kinds that a neighbour can cause even if it leaves some processor time."""
OF_REQUESTS = ("hang", "cache", "recovery", "overload")
"""The kinds that are decided when the load ends."""
OF_DATA = ("loss", "unfinished", "duplicate", "corrupt", "ephemeral", "invariant")
"""The kinds that no neighbour excuses."""
KIND_OF_FATE = {LOST: "loss", NEVER_FINISHED: "loss", DUPLICATED: "duplicate", LATE: "late"}
"""The kinds of finding that a journey can show, unless a worker is to blame."""


class Suspect(NamedTuple):
    """A possible weakness that one play has shown, and that may become a finding.

    ``affected`` are routes or services.
    """

    id: str
    what: str
    affected: tuple[str, ...]
    conclusive: bool = True
    """False if the play was too short: the fault ended before a timeout, or the run before the time to recover."""
    symptom: Symptom | None = None
    """For a kind that outlasts the fault."""

    @property
    def kind(self) -> str:
        return self.id.partition(":")[0]

    @property
    def lasting(self) -> bool:
        return self.kind in LASTING


def loss_id(experiment: Experiment) -> str:
    """To confirm a write that could not be stored is another flaw than to lose a stored one, with another remedy."""
    if experiment.fault == "disk-full":
        return f"loss:{experiment.service}:disk-full"
    if experiment.fault in UNREACHABLE:
        return f"loss:{experiment.service}:unreachable"
    return f"loss:{experiment.service or 'all'}"


def down_id(service: str, cause: str) -> str:
    return f"down:{service}" if service == cause else f"down:{service}:after:{cause}"


def journey_suspects(experiment: Experiment, layout: Layout, seen: Observation) -> Iterator[Suspect]:
    check = seen.journey
    if check is None or check.result != "failed":
        return
    fates_by_id: defaultdict[str, list[str]] = defaultdict(list)
    for fate in KIND_OF_FATE:
        if findings := [finding for finding in check.findings if finding["fate"] == fate]:
            fates_by_id[_id_of(findings, experiment, layout, seen)].append(fate)
    for suspect, fates in fates_by_id.items():
        when = "Beginning without any fault" if suspect.endswith(f":{WITHOUT_FAULT}") else f"When {experiment.title}"
        requests = sorted({finding["request"] for finding in check.findings if finding["fate"] in fates})
        what = f"{when}, {fates_in_words({fate: check.counts[fate] for fate in fates})} ({shortened(requests)})."
        workers = sorted(layout.writing_workers(experiment.service))
        if fates == [NEVER_FINISHED] and suspect == loss_id(experiment) and workers and not experiment.caller:
            what += f" They were dropped by {' or '.join([experiment.service or 'a store', *workers])}."
        yield Suspect(suspect, f"{what} In all, {check.looked_at:,} were acknowledged in that run.", tuple(requests))


def _id_of(findings: Sequence[Finding], experiment: Experiment, layout: Layout, seen: Observation) -> str:
    """That of the writes with one fate."""
    fate = findings[0]["fate"]
    kind = KIND_OF_FATE[fate]
    if any(finding["fault"] is None for finding in findings):
        return f"{kind}:{WITHOUT_FAULT}"
    has_ceased = fate == NEVER_FINISHED and all(finding["request"] in seen.ceased_work for finding in findings)
    if has_ceased and (workers := _idle_workers(experiment, layout, seen)):
        return down_id(one_of(workers), experiment.service or "all")  # the jobs may all be waiting still
    if fate == NEVER_FINISHED and experiment.service in layout.workers:
        # Another flaw than to lose a job in a crash, and one that every deployment meets.
        return f"unfinished:{experiment.service}" + (":stop" if experiment.fault == "restart" else "")
    if fate == DUPLICATED and experiment.caller in layout.workers:
        return f"duplicate:{experiment.caller}:after:{experiment.service}"
    if fate == NEVER_FINISHED and (workers := _dropping_workers(findings, experiment, layout, seen.struck_s)):
        return f"unfinished:{one_of(workers)}:after:{experiment.service}"
    return loss_id(experiment) if kind == "loss" else f"{kind}:{experiment.service or 'all'}"


def _idle_workers(experiment: Experiment, layout: Layout, seen: Observation) -> set[str]:
    """The workers of which one has done no work since the fault, as few as the evidence allows."""
    struck = {experiment.caller or experiment.service} & layout.workers
    down = layout.writing_workers() & seen.services.down.keys()
    return struck or down or layout.writing_workers(experiment.service) or layout.writing_workers()


def _dropping_workers(findings: Sequence[Finding], experiment: Experiment, layout: Layout, struck_s: float) -> set[str]:
    """The workers whose jobs may have failed without the struck service; none if that may have lost them itself."""
    struck = experiment.service
    if experiment.caller:
        return {experiment.caller} & layout.workers
    if not struck:
        return set()
    callers = layout.writing_workers(struck)
    if any((worker, struck) in layout.consumers | layout.pollers for worker in callers):
        # It is their queue. What was confirmed while it was down, its caller may never have handed on.
        were_queued = all(finding["invoked_s"] < struck_s for finding in findings)
        return callers if were_queued and _keeps_every_write(struck, layout) else set()
    # What was confirmed while a store was down, that store never had.
    came_later = any(finding["invoked_s"] >= struck_s for finding in findings)
    return callers if came_later or experiment.fault in UNREACHABLE else set()


def _keeps_every_write(name: str, layout: Layout) -> bool:
    """By its settings, which the audit's own writes put to the test. A broker keeps only what its sender asks it to."""
    store = layout.store_of(name)
    if store is None or not layout.has_client(name):
        return False
    return not (store.persistence.unsafe or client_of(store.kind).is_queue)


def may_hide_a_loss(suspect: Suspect, experiment: Experiment, layout: Layout, seen: Observation) -> bool:
    """Whether a worker is blamed for writes of which a power cut may have lost some, and nothing else would tell."""
    if suspect.kind != "unfinished" or seen.journey is None or layout.has_client(experiment.service):
        return False
    unfinished = [finding for finding in seen.journey.findings if finding["fate"] == NEVER_FINISHED]
    return experiment.is_test_of_journeys(layout) and any(one["invoked_s"] < seen.struck_s for one in unfinished)


def stated_suspect(experiment: Experiment, refuted: CheckResult, injected_s: float) -> Suspect:
    """That of a locustfile's failed check or assertion."""
    if any(finding["invoked_s"] < injected_s for finding in refuted.findings):
        return Suspect(f"invariant:{WITHOUT_FAULT}", f"Without any fault, {failed_check(refuted)}.", (refuted.name,))
    what = f"When {experiment.title}, {failed_check(refuted)}."
    return Suspect(f"invariant:{experiment.service or 'all'}", what, (refuted.name,))
