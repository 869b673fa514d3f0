"""Encodes metrics in Prometheus' text format, version 0.0.4. Pure."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, Literal, NamedTuple

CONTENT_TYPE: Final = "text/plain; version=0.0.4; charset=utf-8"
_NAME: Final = re.compile(r"[a-zA-Z_][a-zA-Z0-9_]*")
_IN_LABELS: Final = str.maketrans({"\\": r"\\", "\n": r"\n", '"': r"\""})
_IN_HELP: Final = str.maketrans({"\\": r"\\", "\n": r"\n"})


class MetricSample(NamedTuple):
    """One sample of a Prometheus metric. ``suffix`` is appended to the metric name for a histogram's series."""

    labels: Mapping[str, str]
    value: float
    suffix: str = ""


class MetricFamily(NamedTuple):
    """A Prometheus metric family: all series that share one metric name."""

    name: str
    kind: Literal["counter", "gauge", "histogram"]
    about: str
    samples: Iterable[MetricSample]


def exposition(families: Iterable[MetricFamily]) -> bytes:
    """Encode metrics in Prometheus' text format. Characters that UTF-8 cannot encode become question marks."""
    return "".join(line + "\n" for family in families for line in _lines(family)).encode(errors="replace")


def _lines(family: MetricFamily) -> Iterator[str]:
    yield f"# HELP {family.name} {family.about.translate(_IN_HELP)}"
    yield f"# TYPE {family.name} {family.kind}"
    for labels, value, suffix in family.samples:
        yield f"{family.name}{suffix}{_labels(labels)} {number(value)}"


def _labels(labels: Mapping[str, str]) -> str:
    for name in labels:
        if not _NAME.fullmatch(name):
            raise ValueError(f"'{name}' is no name for a label")
    inside = ",".join(f'{name}="{value.translate(_IN_LABELS)}"' for name, value in labels.items())
    return f"{{{inside}}}" if inside else ""


def number(value: float) -> str:
    """A value as Prometheus reads it."""
    if math.isnan(value):
        return "NaN"
    if math.isinf(value):
        return "+Inf" if value > 0 else "-Inf"
    return str(int(value)) if value == int(value) else repr(float(value))
