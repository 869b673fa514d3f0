"""Parses the test files of ``promtool test rules``, with Prometheus' notations for series, values and durations."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from itertools import accumulate, repeat
from typing import Annotated, Any, Final, Literal, NamedTuple

from pydantic import AfterValidator, BaseModel, ConfigDict, Field, PlainValidator, WithJsonSchema

from blackstart._shared.documents.check import DocumentKind
from blackstart._shared.documents.problems import DocumentError, in_order
from blackstart._shared.documents.tree import Document, read_tree
from canaries.metrics.promql import milliseconds
from canaries.rules.case import WINDOWS_MAX

Value = float | Literal["_", "stale"]
_NUMBER: Final = r"(?:(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?|(?i:nan|inf))"
_VALUES: Final = re.compile(rf"(_(?![-+])|stale$|[-+]?{_NUMBER})(?:([-+]{_NUMBER})?x(\d{{1,9}}))?")
_LABEL: Final = r"""(\w+)\s*=\s*("(?:[^"\\]|\\.)*"|'[^'\\]*')\s*"""
_SERIES: Final = re.compile(rf"\s*([\w:]*)\s*(?:\{{\s*((?:{_LABEL},\s*)*(?:{_LABEL})?)\}}\s*)?")


class Selector(NamedTuple):
    """The metric name and labels that identify a Prometheus series."""

    metric: str
    labels: dict[str, str]


def _selector(text: Any) -> Selector:
    if (match := _SERIES.fullmatch(str(text))) is None:
        raise ValueError('is not understood: write blackstart_availability_ratio{az="b"}')
    pairs = re.findall(_LABEL, match[2] or "")
    labels = {name: json.loads(said) if said[0] == '"' else said[1:-1] for name, said in pairs if said[1:-1]}
    return Selector(labels.pop("__name__", match[1]), labels)


def _values(text: Any) -> list[Value]:
    found: list[Value] = []
    for word in str(text).split():
        if (match := _VALUES.fullmatch(word)) is None:
            raise ValueError(f"'{word}' is not understood: write 1, 1x5, 1-0.1x5, NaN or _x3")
        if len(found) + int(match[3] or 0) > WINDOWS_MAX:
            raise ValueError(f"more than {WINDOWS_MAX:,} values, the limit")
        found += _expanded(*match.groups())
    return found


def _expanded(first: str, step: str | None, times: str | None) -> Iterator[Value]:
    """Expand one term of promtool's series notation: ``1x3`` is four values, and ``_x3`` three gaps."""
    if first == "_":
        yield from repeat("_", int(times or 1))
    elif first == "stale":
        yield "stale"
    else:
        yield from accumulate(repeat(float(step or 0), int(times or 0)), initial=float(first))


def _positive(value: int) -> int:
    if not value:
        raise ValueError("should be greater than 0")
    return value


_TEXT: Final = WithJsonSchema({"type": "string"})
Milliseconds = Annotated[int, PlainValidator(lambda text: milliseconds(str(text))), _TEXT]


class _Block(BaseModel):
    model_config = ConfigDict(extra="forbid", frozen=True)


class InputSeries(_Block):
    """An input time series of a promtool test, with one value per ``interval``."""

    series: Annotated[Selector, PlainValidator(_selector), _TEXT]
    values: Annotated[list[Value], PlainValidator(_values), _TEXT]


class ExpectedAlert(_Block):
    """The labels and annotations of an alert that a promtool test expects to be firing."""

    exp_labels: dict[str, str] | None = None
    exp_annotations: dict[str, str] | None = None


class AlertQuestion(_Block):
    """A promtool test's assertion of which alerts of a rule are firing at ``eval_time``."""

    eval_time: Milliseconds = 0
    alertname: str
    exp_alerts: list[ExpectedAlert] | None = None


class RuleTestGroup(_Block):
    """One test of a promtool test file: input series, and the alerts expected from them."""

    name: str = ""
    interval: Annotated[Milliseconds, AfterValidator(_positive)]
    """Required, as versions of promtool disagree about a test without it."""
    input_series: list[InputSeries] = Field(min_length=1)
    alert_rule_test: list[AlertQuestion] = Field(min_length=1)
    # For templates alone, which our rules do not have.
    external_labels: dict[str, str] | None = None
    external_url: str = ""


class PromtoolFile(_Block):
    """A promtool test file: the rule files under test, the evaluation interval and the tests."""

    rule_files: list[str] = Field(min_length=1)
    evaluation_interval: Milliseconds = 60_000
    group_eval_order: list[str] = []
    tests: list[RuleTestGroup] = Field(min_length=1)


KIND: Final = DocumentKind(
    name="test file of promtool",
    model=PromtoolFile,
    about="a test file of promtool is a mapping with 'rule_files' and 'tests'",
    elsewhere={"tests.promql_expr_test": "Blackstart evaluates no PromQL: keep these in a file for promtool alone"},
)


def is_promtools(text: str, name: str) -> bool:
    """Whether the text is a promtool test file (has ``rule_files``). Raises :class:`DocumentError` if not YAML."""
    value = read_tree(text, name, KIND.schema).value
    return isinstance(value, dict) and "rule_files" in value


def parse(text: str, name: str) -> tuple[PromtoolFile, Document]:
    """Parse and validate a promtool test file. Raises :class:`DocumentError` with every mistake and its line."""
    file, document = KIND.read(text, name)
    if file is None or document.problems:
        raise DocumentError(name, in_order(document.problems))
    return file, document
