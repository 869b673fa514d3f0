"""``blackstart canaries --rules FILE``: loads the user's own alarm rules, and refuses those that can never fire."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, NamedTuple

import typer

from blackstart._shared.documents.problems import DocumentError
from blackstart._shared.documents.tree import Document
from blackstart.errors import InputError
from canaries.alarms.availability import window_for
from canaries.alarms.evaluation import Rule
from canaries.config import Endpoint
from canaries.rules.applied import applied, unknown_zones
from canaries.rules.feasibility import ProbeSchedule, never_firing
from canaries.rules.file import RulesFile, load
from chaos.playbook.model import CanarySpec
from loadgen.profiles import OpName

USUAL_ZONES = ("a", "b", "c")
RulesOption = Annotated[
    str | None,
    typer.Option("--rules", metavar="FILE", help="Further alarm rules, and objectives; see 'blackstart schema rules'."),
]


class LocatedRules(NamedTuple):
    """A parsed rules file with its source locations."""

    file: RulesFile
    document: Document

    def for_canaries(self, zones: Sequence[str], window_s: float) -> tuple[tuple[Rule, ...], list[str]]:
        """Expand the alarm rules for these zones or endpoints. An unknown zone only warns, to allow a restart."""
        warnings = [f"in {self.document.name}, {text}" for text in unknown_zones(self.file, self.document, zones)]
        return applied(self.file, self.document, zones, window_s, strict=False), warnings

    def refuse_never_firing(
        self,
        endpoints: Sequence[Endpoint],
        operations: Sequence[OpName],
        spec: CanarySpec,
        sources: Sequence[str] | None,
    ) -> None:
        """Raise an error for users that names each rule which can never fire with these canaries."""
        endpoints = endpoints or [Endpoint(zone, "") for zone in self._zones_of_cluster()]
        sent = {endpoint.az: endpoint.probed_with(operations) for endpoint in endpoints}
        rules = applied(self.file, self.document, sent, spec.window)
        schedule = ProbeSchedule(sent, spec.interval, window_for(spec.interval, spec.window), sources=sources)
        dead = never_firing(rules, schedule)
        places = {rule.alert: self.document.where(("rules", at)) for at, rule in enumerate(self.file.rules)}
        if problems := [f"{places[rule.alert]}: {dead[rule.name]}" for rule in rules if rule.name in dead]:
            raise DocumentError(self.document.name, problems)

    def _zones_of_cluster(self) -> list[str]:
        """Guess the cluster's zones without querying it: every zone that the rules file names, and at least three."""
        named = {place.partition("/")[0] for case in self.file.tests for place in case.availability}
        named.update(*(scope.az for scope in (*self.file.rules, *self.file.objectives) if scope.selection is None))
        return [*dict.fromkeys([*sorted(named), *USUAL_ZONES])][: max(len(named), len(USUAL_ZONES))]


def rules_of(name: str | None, threshold: float | None) -> LocatedRules | None:
    """Load the ``--rules`` file. ``threshold`` is that of ``--threshold``, if it was given."""
    if name is None:
        return None
    written = LocatedRules(*load(name))
    if threshold is not None and "cfa-*" in written.file.disable:
        raise InputError("--threshold is for the built-in alarms: those of --rules have their own")
    return written
