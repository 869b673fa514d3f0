"""The option ``--accept``, with which a verdict may pass although a claim is untested."""

from __future__ import annotations

from typing import Annotated

import typer

from blackstart.claims import UNTESTED
from blackstart.errors import InputError


def untested_labels(labels: list[str] | None) -> list[str] | None:
    """Refuse an ``--accept`` of anything but a lack of evidence."""
    for label in labels or ():
        if not label.startswith(UNTESTED):
            hint = f"Copy a label such as {UNTESTED}durability from the verdict. A failure cannot be accepted."
            raise InputError(f"--accept {label}: that is not the label of an untested claim", hint=hint)
    return labels


AcceptOption = Annotated[
    list[str] | None,
    typer.Option(
        "--accept",
        metavar="LABEL",
        callback=untested_labels,
        help="Let this claim stay untested, such as untested:durability; repeatable.",
    ),
]
