"""``blackstart convert``: converts each Chaos Mesh manifest of a file to a playbook and its target file."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer
import yaml

from blackstart._shared.documents.source import read_text
from blackstart.errors import InputError
from chaos.audit.planning.playbooks import as_yaml
from chaos.commands import remote
from chaos.commands.new_files import write_new
from chaos.kubernetes.chaos_mesh import Conversion, Unconvertible
from chaos.kubernetes.settings import from_flags
from chaos.playbook.load import parse

app = typer.Typer(add_completion=False)


@app.command()
def convert(
    manifest: Annotated[Path, typer.Argument(help="A file of PodChaos, NetworkChaos, StressChaos or DNSChaos.")],
    context: Annotated[str, typer.Option(help="For the target files; the cluster is not contacted.")],
    namespace: Annotated[str, typer.Option("--namespace", "-n", help="For manifests that name none.")] = "",
    image: remote.Image = None,
    out: Annotated[Path, typer.Option(help="Where the files go.")] = Path("game-days"),
) -> None:
    """Convert each Chaos Mesh manifest of a file to a playbook and its target file. Overwrites nothing."""
    texts: dict[str, str] = {}
    for conversion in _conversions(manifest, namespace):
        name = conversion.name
        if f"{name}.yaml" in texts:
            raise InputError(f"{manifest} has two manifests of the name {name}")
        settings = from_flags(context, conversion.namespace, image).model_dump(exclude_defaults=True)
        notes = [
            " ".join(note.split()) for note in dict.fromkeys(conversion.notes)
        ]  # a line break would end the comment
        comments = "".join(f"# Unlike in Chaos Mesh, {note}.\n" for note in notes)
        texts[f"{name}.targets.yaml"] = as_yaml({"kubernetes": settings, "nodes": conversion.nodes})
        texts[f"{name}.yaml"] = comments + as_yaml(conversion.playbook)
        parse(texts[f"{name}.yaml"], f"the playbook for {name}")  # raises for a value that playbooks refuse

        needs_agents = any(not action["action"].startswith("pod-") for action in conversion.playbook["method"])
        if needs_agents and not image:
            typer.echo(f"{name}: it needs agents, so add 'image' to its target file, or give --image", err=True)
        for note in notes:
            typer.echo(f"{name}: unlike in Chaos Mesh, {note}.", err=True)
    targets, playbook = write_new(texts, out)
    print(f"To see what one would do: blackstart plan {playbook} --targets {targets}")


def _conversions(path: Path, namespace: str) -> list[Conversion]:
    try:
        documents = list(filter(None, yaml.safe_load_all(read_text(path))))
    except (yaml.YAMLError, RecursionError) as error:
        raise InputError(f"{path} is not YAML: {error}") from None
    if not documents or not all(isinstance(document, dict) for document in documents):
        raise InputError(f"{path} is not a Kubernetes manifest")
    done, problems = [], []
    for number, document in enumerate(documents, 1):
        try:
            done.append(Conversion(document, namespace))
        except Unconvertible as error:
            place = f"{path}, manifest {number}" if len(documents) > 1 else path
            problems += [f"{place}: {problem}" for problem in error.args]
    if problems:
        raise InputError("\n".join(problems), hint="Nothing was written. Change or remove these fields, and try again.")
    return done
