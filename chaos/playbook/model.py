"""The playbook schema.

Every field has a default but ``title`` and ``method``; an unknown field is an error, because a misspelt safety limit
that is silently ignored is worse than none. Names follow Chaos Toolkit, AWS FIS and Jepsen where those have a word.
"""

from __future__ import annotations

import re
from typing import Annotated, Any, Literal

from pydantic import (
    BeforeValidator,
    Field,
    field_validator,
    model_validator,
)

from blackstart.options import Strict
from canaries.model.settings import ZoneSettings
from chaos.faults.fields import NAME_PATTERN, TABLE, Duration, Selectors, TableName, or_name
from chaos.playbook.actions import Action, OneOfAction, lasts_until_mitigated
from chaos.playbook.capacity import Provisioned, TableSpec, ThrottlePromise
from chaos.playbook.drill import DrillSpec, ResponsePromises
from chaos.playbook.probes import AlarmName, Hypothesis, StopCondition
from loadgen.distributions import KEYS_MAX
from loadgen.profiles import PROFILES
from reports.judges.comparing.figures import FIGURES_BY_KEY, PLACEHOLDER

MODE_PATTERN = r"^(all|one|\d+%|(count|percent|random)\(\d+\)|(leader|follower)-of\([A-Za-z0-9_.:-]+\))$"


PROFILE_NAMES: list[Any] = sorted(PROFILES)


class LoadSpec(Strict):
    """Traffic throughout the run. Blackstart's open loop sends operations at a fixed rate, and records them for the
    checks of histories. On our database, Locust can run a ``locustfile`` beside it."""

    profile: str = Field(
        default="mixed", description="the mix of operations", json_schema_extra={"enum": PROFILE_NAMES}
    )
    rate: float = Field(
        default=300, ge=0, le=100_000, description="operations a second over all zones; 0 leaves only the locustfile"
    )
    users: int = Field(default=60, ge=1, le=10_000, description="requests in flight, at most, over all zones")
    floor: float = Field(default=0, ge=0, description="offered operations a second below which the run is invalid")
    keys: int = Field(default=1000, ge=1, le=KEYS_MAX, description="items that the load reads and writes")
    item_bytes: int = Field(default=900, ge=64, le=400 * 1024, description="size of an item")
    partitions: int = Field(
        default=4, ge=1, le=64, description="partitions of the table that the load uses, called load"
    )
    workers: int = Field(default=1, ge=1, le=64, description="processes of the open loop in each zone")
    retries: int = Field(
        default=0, ge=0, le=10, description="retries of a failed request, if it cannot be applied twice"
    )
    provisioned: Provisioned | None = None
    neighbours: dict[TableName, TableSpec] = Field(default={}, max_length=8)
    locustfile: str | None = Field(
        default=None, min_length=1, description="shop, or a path; for our database, and not in the simulator"
    )
    locust_users: int = Field(default=90, ge=1, le=10_000, description="Locust's --users, over all zones")

    @property
    def tables(self) -> dict[str, TableSpec]:
        """The settings of the load's main table and of the additional tables for surges, by name."""
        return {TABLE: TableSpec(partitions=self.partitions, provisioned=self.provisioned), **self.neighbours}

    @model_validator(mode="after")
    def tables_can_be_made(self) -> LoadSpec:
        if TABLE in self.neighbours:
            raise ValueError(f"'{TABLE}' is the load's own table: give the neighbour another name")
        if (self.provisioned or self.neighbours) and PROFILES[self.profile].indexed:
            raise ValueError(f"the profile '{self.profile}' has one table, on demand: choose another, such as mixed")
        return self

    @field_validator("profile")
    @classmethod
    def known_profile(cls, value: str) -> str:
        if value not in PROFILES:
            raise ValueError(f"there is no load profile '{value}'; there are {', '.join(PROFILE_NAMES)}")
        return value

    @model_validator(mode="after")
    def floor_under_rate(self) -> LoadSpec:
        if self.rate == 0 and self.locustfile is None:
            raise ValueError("rate must be greater than 0, unless there is a locustfile")
        if self.floor > self.rate:
            raise ValueError(f"floor ({self.floor:g}) is above rate ({self.rate:g}): the run could never be valid")
        return self


class CanarySpec(ZoneSettings):
    """A canary in every zone, and the alarms over what they see: availability under ``threshold`` in two of three
    windows. DynamoDB counts availability in windows of five minutes; ``window`` is that, scaled to a game day."""

    enabled: bool = Field(default=True, description="a canary in every zone, and alarms over what they see")
    customers: bool = Field(
        default=False, description="alarms on the load's requests, too: cfa-source-load-TABLE and cfa-source-load"
    )
    shift: bool = Field(
        default=False, description="on our database: traffic and leaders leave a zone that is clearly the worst"
    )

    @model_validator(mode="after")
    def shift_has_canaries(self) -> CanarySpec:
        if self.shift and not self.enabled:
            raise ValueError("'shift' goes by the canaries' probes, so they must be enabled")
        return self


class TargetSpec(Strict):
    """A named set of nodes."""

    select: Selectors = Field(
        description="region=local-2, az=b, rack=b1, role=storage, node=storage-a1, or all; terms joined by commas "
        "must all hold, and a list adds up"
    )
    mode: str = Field(
        default="all",
        pattern=MODE_PATTERN,
        description="all, one, count(2), percent(50) or 50%, random(2), leader-of(TABLE or ROLE), follower-of(ROLE)",
    )
    on_empty: Literal["fail", "skip"] = Field(
        default="fail", description="whether a set that matches no node is an error"
    )

    @field_validator("mode", mode="before")
    @classmethod
    def normalised(cls, value: Any) -> Any:
        if not isinstance(value, str):
            return value
        name, *argument = re.sub(r"^(\d+)%$", r"percent(\1)", re.sub(r"\s", "", value)).partition("(")
        return name.lower() + "".join(argument)


def as_allowed(value: Any) -> Any:
    """Validate a blast-radius limit: ``none``, ``any`` or a number of groups. Raises ValueError."""
    if isinstance(value, str) and value.strip().isdecimal():
        value = int(value)
    if value in ("none", "any") or (isinstance(value, int) and not isinstance(value, bool) and value >= 0):
        return value
    raise ValueError(f"'{value}' is not understood: write none, any, or a number of groups")


Allowed = Annotated[Literal["none", "any"] | int, BeforeValidator(as_allowed)]


class Budget(Strict):
    """The blast radius: limits on simultaneous faults, checked against live membership before each injection."""

    az: int = Field(default=1, ge=0, le=26, description="zones with a node down or cut off")
    quorum_loss: Allowed = Field(default="none", description="groups that may lose their write quorum: none, any, N")
    total_loss: Allowed = Field(default="none", description="groups that may lose every copy: none, any, N")


class Safety(Strict):
    """A playbook's safety limits: maximum duration, fault lease, blast radius and stop conditions."""

    max_duration: Duration = Field(default=600.0, description="the whole run, at most")
    lease: Duration = Field(default=15.0, description="how long a fault may outlive a dead controller")
    budget: Budget = Budget()
    stop_conditions: list[StopCondition] = Field(default=[])
    allowed_alarms: list[AlarmName] = Field(
        default=[], description="those of the system's monitor that the faults may fire without stopping the run"
    )
    unsafe: bool = Field(default=False, description="the only override of the budget")

    @field_validator("lease")
    @classmethod
    def lease_bounds(cls, value: float) -> float:
        if not 2.0 <= value <= 600.0:
            raise ValueError("a lease must be between 2s and 10m")
        return value


class RecoveryPromises(Strict):
    """Limits on recovery time, from the injection of each fault."""

    writes: Duration | None = Field(default=None, description="the longest time without any acknowledged write")
    redundancy: Duration | None = Field(
        default=None, description="until every write is on three disks again, log replicas included"
    )
    whole: Duration | None = Field(default=None, description="until every group has all its storage replicas again")


class DataPromise(Strict):
    """No acknowledged write may be lost."""

    lost: Literal[0] = Field(default=0, description="acknowledged writes that may be lost")


class AlarmPromise(Strict):
    """An alarm that must fire ``within`` of its fault's injection, and clear ``clears-within`` of the last revert."""

    name: AlarmName = Field(description='cfa-zone-b, an alarm of your monitor, or an alert: ShopDown{job="web"}')
    within: Duration = Field(default=60.0, description="from the injection of its fault until it fires")
    clears_within: Duration | None = Field(default=None, description="from the last fault's heal until it clears")

    @model_validator(mode="before")
    @classmethod
    def by_name(cls, value: Any) -> Any:
        """Accept a bare alarm name as shorthand for an alarm expectation with default settings."""
        return {"name": value} if isinstance(value, str) else value


class HealingPromises(Strict):
    """Limits on how fast Kubernetes reacts, for each target of each fault, from its injection."""

    out_of_service: Duration | None = Field(
        default=None, gt=0, description="until its pod is not ready, and so leaves its Services"
    )
    replaced: Duration | None = Field(default=None, gt=0, description="until a new container or pod is ready")


class Expect(Strict):
    """Expectations that this run checks."""

    recovery: RecoveryPromises = RecoveryPromises()
    data: DataPromise = DataPromise()
    alarms: list[AlarmPromise] = Field(
        default=[], description="alarms that the faults must trigger", json_schema_extra=or_name
    )
    quiet: list[AlarmName] = Field(default=[], description="alarms that must not fire at any time")
    throttled: list[ThrottlePromise] = Field(default=[])
    response: ResponsePromises | None = None
    healing: HealingPromises | None = None
    failover: Literal[True] | None = Field(
        default=None, description="that each fault with 'until: new-leader' ends with a new leader, within its 'for'"
    )


class Rollbacks(Strict):
    """Handling of faults at the end of a run."""

    strategy: Literal["always"] = Field(default="always", description="faults are undone whatever happens")


class Verify(Strict):
    """The choice of the checks that are made at the end of a run. The verdict lists those that are skipped."""

    logical: Literal["all", "none"] = Field(default="all", description="the clients' histories")
    scrub: Literal["full", "none"] = Field(
        default="full", description="the replicas, against one another and the archive"
    )
    fair_share: Literal["all", "none"] = Field(
        default="none", description="that no partition of a provisioned table is throttled within its share"
    )
    dependencies: Literal["all", "none"] = Field(
        default="none", description="that MemDS does constant work, and warm routers outlive the services they use"
    )
    lesson: Literal["caches", "admission", "log-replicas", "latency", "checksums", "zone-shift"] | None = Field(
        default=None, description="the lesson of DynamoDB that the run must show; it gives the headline and the chart"
    )
    checks: list[str] = Field(default=[], description="installed checker plug-ins to run as well, by name")


class ReportSpec(Strict):
    """How long a run goes without faults at its start and end, as a baseline, and how its report opens."""

    before: Duration = Field(default=10.0, description="quiet running before the first fault")
    after: Duration = Field(default=20.0, description="and after the last heal")
    headline: str | None = Field(
        default=None,
        min_length=1,
        max_length=120,
        description="of the report, if the run passes; with measured figures, such as {availability} or {p99_ms}",
    )
    chart: Literal["operations", "availability", "latency"] | None = Field(
        default=None, description="the report's first chart: that figure of the load, second by second"
    )

    @field_validator("headline")
    @classmethod
    def known_figures(cls, value: str | None) -> str | None:
        for key in PLACEHOLDER.findall(value or ""):
            if key not in FIGURES_BY_KEY:
                raise ValueError(f"there is no figure '{key}'; there are {', '.join(FIGURES_BY_KEY)}")
        return value


class Playbook(Strict):
    """A game day."""

    version: Literal[1] = Field(default=1, description="of this format")
    title: str = Field(min_length=1, max_length=120)
    description: str = Field(default="", max_length=4000, description="for the report")
    tags: list[Annotated[str, Field(pattern=NAME_PATTERN)]] = Field(default=[], description="words to find it by")
    needs: list[Annotated[str, Field(pattern=r"^\w+$")]] = Field(
        default=[], exclude=True, description="variables that must be set, even if only commands have them"
    )
    topology: str = Field(default="small", min_length=1, description="a name in playbooks/topologies, or a path")
    release: str | None = Field(
        default=None, min_length=1, description="the initial release, as in 'deploy'; the installed code by default"
    )
    seed: int | None = Field(default=None, ge=0, lt=1 << 63, description="chosen and printed if absent")
    load: LoadSpec = LoadSpec()
    canaries: CanarySpec = CanarySpec()
    steady_state_hypothesis: Hypothesis = Hypothesis()
    targets: dict[Annotated[str, Field(pattern=NAME_PATTERN)], TargetSpec] = Field(default={})
    safety: Safety = Safety()
    method: list[Action] = Field(min_length=1)
    drill: DrillSpec | None = None
    expect: Expect = Expect()
    rollbacks: Rollbacks = Rollbacks()
    verify: Verify = Verify()
    report: ReportSpec = ReportSpec()

    @property
    def possible_actions(self) -> list[Action]:
        """The method, with all faults of a ``one-of`` in its place."""
        actions: list[Action] = []
        for action in self.method:
            actions += action.faults if isinstance(action, OneOfAction) else [action]
        return actions

    @property
    def is_drill(self) -> bool:
        return any(map(lasts_until_mitigated, self.possible_actions))

    @property
    def drill_settings(self) -> DrillSpec:
        return self.drill or DrillSpec()

    @property
    def is_hidden(self) -> bool:
        return self.is_drill and self.drill_settings.hidden

    @property
    def method_end(self) -> float:
        """When the last action is over, in seconds from the start of the method."""
        return max(action.at + (getattr(action, "for_", None) or 0.0) for action in self.method)


def parse_mode(mode: str) -> tuple[str, str]:
    """Split a target mode into name and argument: ``count(2)`` is ``("count", "2")``, ``all`` is ``("all", "")``."""
    match = re.fullmatch(r"([a-z-]+)(?:\(([^)]*)\))?", mode)
    if match is None:
        raise ValueError(f"not a mode: {mode}")
    return match[1], match[2] or ""
