"""A playbook's steady-state probes and stop conditions."""

from __future__ import annotations

import math
import operator
import re
from collections.abc import Callable
from typing import Annotated, Literal, NamedTuple

from pydantic import AfterValidator, Field, ValidationInfo, field_validator, model_validator

from blackstart.options import Strict
from chaos.faults.fields import NAME_PATTERN, Duration
from chaos.playbook.questions import ADDRESS, Question, Url
from reports.judges.alerts.selector import selector_of

TOLERANCE_PATTERN = r"^(?:p(\d\d(?:\.\d+)?|100)\s*)?(>=|<=|>|<|==)\s*(\d+(?:\.\d+)?)\s*(ms|s)?$"
COMPARISONS: dict[str, Callable[[float, float], bool]] = {
    ">=": operator.ge,
    "<=": operator.le,
    ">": operator.gt,
    "<": operator.lt,
    "==": operator.eq,
}


def _alarm_name(name: str) -> str:
    selector_of(name)
    return name


AlarmName = Annotated[str, Field(min_length=1), AfterValidator(_alarm_name)]
Query = Literal["availability", "operations-per-second", "redundancy", "latency"]
ProbeQuery = Literal[Query, "route-availability"]


class Tolerance(NamedTuple):
    """A probe's parsed threshold, such as ``>= 0.999`` or ``p99 <= 200ms`` (``limit`` 200, ``quantile`` 0.99)."""

    compare: Callable[[float, float], bool]
    limit: float
    quantile: float | None
    unit: str | None

    @classmethod
    def of(cls, text: str) -> Tolerance:
        match = re.fullmatch(TOLERANCE_PATTERN, text)
        if match is None:
            raise ValueError(f"not a comparison: {text}")
        percentile, sign, limit, unit = match.groups()
        quantile = float(percentile) / 100 if percentile else None
        return cls(COMPARISONS[sign], float(limit) * (1000 if unit == "s" else 1), quantile, unit)


def holds(value: float | None, tolerance: str) -> bool:
    """Whether a value satisfies a tolerance such as ``>= 0.999``. False without data."""
    wanted = Tolerance.of(tolerance)
    return value is not None and wanted.compare(value, wanted.limit)


def outcomes(query: str, comparison: str, run_s: float = math.inf) -> set[bool]:
    """The truth values that a probe's comparison can take over its metric's range. Raises ValueError if malformed."""
    wanted = Tolerance.of(comparison)
    if query == "latency" and not (wanted.quantile and wanted.unit):
        raise ValueError("latency is compared like 'p99 <= 200ms'")
    if query != "latency" and (wanted.quantile or wanted.unit):
        raise ValueError(f"'{comparison}' is for 'query: latency'; {query} is a plain number")
    ceilings = {"availability": 1.0, "route-availability": 1.0, "redundancy": 1.0, "latency": run_s * 1000}
    highest = ceilings.get(query, math.inf)
    lowest = -math.inf if query == "promql" else 0.0
    return {wanted.compare(value, wanted.limit) for value in (lowest, min(wanted.limit, highest), highest)}


def in_shares(query: str, comparison: str) -> str:
    """Explain why a probe's comparison is always true or always false, and suggest a correction."""
    if query == "operations-per-second":
        return "operations a second are never below 0"
    if query == "latency":
        return "latency is never below 0"
    operator_, limit = comparison.rstrip("0123456789. "), float(comparison.lstrip("<>= "))
    meant = f"; write '{operator_} {limit / 100:g}'" if 1 < limit <= 100 else ""
    return f"{query} is a share between 0 and 1{meant}"


class SteadyStateProbe(Question):
    """One steady-state check."""

    name: str = Field(pattern=NAME_PATTERN, description="its name in the report")
    query: ProbeQuery | None = Field(default=None, description="a metric of the load or the nodes")
    promql: str | None = Field(default=None, description="a query whose every series must be within the tolerance")
    prometheus: Url | None = Field(default=None, description="the server for 'promql'")
    alarm: AlarmName | None = Field(default=None, description="an alarm or an alert of yours that must not be firing")
    node: str | None = Field(default=None, description="the target file's node to probe or run the command on")
    tolerance: str | None = Field(
        default=None, pattern=TOLERANCE_PATTERN, description="of 'query' and 'promql': '>= 0.95', 'p99 <= 200ms'"
    )
    mode: Literal["edge", "continuous", "during"] = Field(
        default="edge", description="edge: before and after; continuous: always; during: while faults are active"
    )

    def ways(self) -> dict[str, object]:
        return {"query": self.query, **super().ways(), "promql": self.promql, "alarm": self.alarm}

    @property
    def outside(self) -> bool:
        """Whether the probe queries something outside the controller, which takes real time."""
        return self.query is None and self.alarm is None

    def asks(self) -> str:
        asked = self.query or self.promql or (f"alarm {self.alarm}" if self.alarm else super().asks())
        return f"{asked} on {self.node}" if self.node else asked

    def wants(self) -> str:
        """The probe's expected result, as text for display."""
        return self.tolerance or ("off" if self.alarm else "ok")

    @field_validator("tolerance")
    @classmethod
    def can_hold(cls, value: str | None, others: ValidationInfo) -> str | None:
        query = "promql" if others.data.get("promql") else others.data.get("query")
        if query and value and True not in outcomes(query, value):
            raise ValueError(f"'{value}' can never hold: {in_shares(query, value)}")
        return value

    @model_validator(mode="after")
    def is_complete(self) -> SteadyStateProbe:
        if bool(self.query or self.promql) != (self.tolerance is not None):
            raise ValueError("'query' and 'promql' need a 'tolerance', and no other probe has one")
        if self.query == "route-availability" and self.mode != "edge":
            raise ValueError("'route-availability' compares the load after the faults with before: use 'mode: edge'")
        if (self.promql is None) != (self.prometheus is None):
            raise ValueError("'promql' and 'prometheus' go together")
        if self.node is None and (self.tcp or ADDRESS in super().asks()):
            raise ValueError("this probe needs an address: set 'node'")
        if self.node is not None and not (self.http or self.tcp or self.command):
            raise ValueError("'node' belongs to 'http', 'tcp' and 'command'")
        return self


class Hypothesis(Strict):
    """The steady state: probes that must hold before and after faults."""

    probes: list[SteadyStateProbe] = Field(default=[])
    settle: Duration = Field(
        default=0.0, description="before the first fault, the load goes on for up to this long, until the probes hold"
    )
    within: Duration | None = Field(
        default=None, description="after the last fault, the load goes on for up to this long, until the probes hold"
    )

    @model_validator(mode="after")
    def can_be_told_apart(self) -> Hypothesis:
        names = [probe.name for probe in self.probes]
        for probe in self.probes:
            if probe.outside and names.count(probe.name) > 1:
                raise ValueError(f"two probes are called '{probe.name}'")
        return self


class StopCondition(Strict):
    """Aborts the run and reverts all faults once it has held for ``for``."""

    name: str = Field(pattern=NAME_PATTERN, description="its name in the report")
    query: Query | None = Field(default=None, description="what is measured")
    when: str | None = Field(
        default=None, pattern=TOLERANCE_PATTERN, description="what aborts the run, such as '< 0.5'"
    )
    alarm: AlarmName | None = Field(default=None, description="or: this alarm or alert is firing")
    probe: str | None = Field(default=None, description="or: the steady state's probe of this name does not hold")
    for_: Duration = Field(default=5.0, description="how long it must hold")

    @field_validator("when")
    @classmethod
    def can_fail(cls, value: str | None, others: ValidationInfo) -> str | None:
        query = others.data.get("query", "")
        if query and value and False not in outcomes(query, value):
            raise ValueError(f"'{value}' always holds, so that every run would be aborted: {in_shares(query, value)}")
        return value

    @model_validator(mode="after")
    def is_one_thing(self) -> StopCondition:
        ways = sum(way is not None for way in (self.query, self.alarm, self.probe))
        if ways != 1 or (self.query is None) != (self.when is None):
            raise ValueError("a stop condition has 'query' and 'when', or 'alarm', or 'probe'")
        return self
