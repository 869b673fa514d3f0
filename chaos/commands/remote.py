"""Declares the command-line options for Kubernetes: the context, the namespace, the image and the storage class."""

from __future__ import annotations

from typing import Annotated

import typer

PANEL = "Kubernetes"
Context = Annotated[
    str | None, typer.Option(help="The context; the current one is never assumed.", rich_help_panel=PANEL)
]
Namespace = Annotated[
    str | None, typer.Option(help="The namespace; for our cluster, blackstart by default.", rich_help_panel=PANEL)
]
Image = Annotated[
    str | None, typer.Option(help="Blackstart's image, for all pods that it starts.", rich_help_panel=PANEL)
]
StorageClass = Annotated[
    str | None, typer.Option(help="For the nodes' claims, if not the default.", rich_help_panel=PANEL)
]


def flags_of(
    context: Context, namespace: Namespace, image: Image = None, storage_class: StorageClass = None, **more: object
) -> dict[str, str]:
    flags = {"context": context, "namespace": namespace, "image": image, "storage-class": storage_class, **more}
    return {name: str(value) for name, value in flags.items() if value}
