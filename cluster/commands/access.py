"""``blackstart cluster access``: users, their access keys and policies, and the keys of encrypted tables."""

from __future__ import annotations

import json
import secrets
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Annotated, Any

import typer

from blackstart._shared.command_line.options import AsJson, ClusterOption, ForceOption
from blackstart._shared.command_line.terminal import console
from blackstart._shared.documents import source
from blackstart._shared.documents.problems import DocumentError, nearest
from blackstart.errors import InputError, PlatformError
from cluster.commands import ownership
from cluster.commands.cluster.leader import call_leader
from cluster.core.access.conditions import MalformedPolicy, like
from cluster.core.access.directory import USER_KEY_PREFIX
from cluster.core.access.policy import read_policy
from cluster.runtime.base import Cluster
from cluster.runtime.control import Control, RemoteError

RESULTS = {
    "create-access-key": "has a new access key",
    "delete-access-key": "no longer has {name}",
    "put-policy": "has the policy {name}",
    "delete-policy": "no longer has the policy {name}",
    "delete-user": "is gone",
    "disable-key": "is disabled",
    "enable-key": "is enabled",
}

app = typer.Typer(add_completion=False, help="Manage users, policies and encryption keys.")

User = Annotated[str, typer.Argument(help="NAME, or ACCOUNT/NAME for a user of another account than the cluster's.")]
Region = Annotated[str | None, typer.Option(help="The region to manage; by default the first.")]
Key = Annotated[str, typer.Argument(help="The table's KMSMasterKeyId, or the key's ARN.")]


def ask(cluster: Cluster, region: str | None, request: dict[str, str]) -> dict[str, Any]:
    """Send a request to the control plane's leader, with retries."""
    regions = cluster.topology.zones_by_region
    home = regions.get(region or cluster.region)
    if home is None:
        raise InputError(f"cluster {cluster.id} has no region {region}", hint=f"It has {', '.join(regions)}.")
    admins = [node.name for node in cluster.nodes.values() if node.role == "autoadmin" and node.az in home]
    with Control(cluster.peers, cluster.key, cluster.id) as control:
        try:
            return dict(call_leader(control, admins, "access", request, final=("api-error",)))
        except RemoteError as error:
            kind, message = error.detail
            raise (InputError if kind == "ValidationException" else PlatformError)(message) from error


def change(cluster: str | None, region: str | None, force: bool, as_json: bool, **request: str) -> dict[str, Any]:
    """Send a change of a user, access key or policy to the control plane, and print the new state."""
    if "/" in request.get("user", ""):
        request["account"], request["user"] = request["user"].split("/", 1)
    made = ownership.attach_to_change(cluster, force=force)
    answer = ask(made, region, request)
    subject = answer.get("user") or answer["key"]
    if not answer["changed"] and request["action"].startswith("delete-"):
        missing = f"has no {request['name']}" if "name" in request else "does not exist"
        raise InputError(f"{made.id}: {subject} {missing}", hint="blackstart cluster access show lists what there is.")
    if as_json:
        print(json.dumps({"schema": 1, "cluster": made.id, **answer}))
    else:
        late = f"\nnot in force yet on {', '.join(answer['pending'])}" if answer["pending"] else ""
        done = RESULTS[request["action"]].format_map(request)
        new = "the new user " if answer.get("new") else ""
        console().print(f"{made.id}: {new}{subject} {done}{late}", markup=False, emoji=False, soft_wrap=True)
    return answer


@app.command()
def show(cluster: ClusterOption = None, region: Region = None, as_json: AsJson = False) -> None:
    """List users and customer keys; --json has the policies, too."""
    made = ownership.attach(cluster)
    found = ask(made, region, {"action": "show"})
    if as_json:
        print(json.dumps({"schema": 1, "cluster": made.id, **found}))
        return
    for user in found["users"]:
        keys, policies = (", ".join(user[what]) or "none" for what in ("access_keys", "policies"))
        print(f"user {user['account']}/{user['name']}  access keys: {keys}  policies: {policies}")
    for key in found["keys"]:
        tables = ", ".join(key["tables"]) or "none"
        print(f"key  {key['arn']}  {'enabled' if key['enabled'] else 'disabled'}  tables: {tables}")
    if not found["users"] and not found["keys"]:
        print(f"{made.id} has no users and no customer keys")


@app.command()
def create_access_key(
    user: User,
    cluster: ClusterOption = None,
    region: Region = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Create an access key, and the user if necessary. The secret is shown only once."""
    name = USER_KEY_PREFIX + secrets.token_hex(8).upper()
    made = change(cluster, region, force, as_json, action="create-access-key", user=user, name=name)
    if not as_json:
        print(f"export AWS_ACCESS_KEY_ID={name} AWS_SECRET_ACCESS_KEY={made['secret_key']}")


@app.command()
def delete_access_key(
    user: User,
    access_key: str,
    cluster: ClusterOption = None,
    region: Region = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Revoke an access key."""
    change(cluster, region, force, as_json, action="delete-access-key", user=user, name=access_key)


@app.command()
def put_policy(
    user: User,
    file: Annotated[Path, typer.Argument(help="An IAM policy in JSON.")],
    name: Annotated[str | None, typer.Option(help="Policy name; by default the file name without its suffix.")] = None,
    cluster: ClusterOption = None,
    region: Region = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Attach a policy to a user, in place of one of the same name."""
    try:
        text = source.read_text(file)
    except DocumentError as error:
        raise InputError(str(error)) from error
    try:
        json.loads(text)
    except json.JSONDecodeError as error:
        raise InputError(f"{file}, line {error.lineno}, column {error.colno}: invalid JSON: {error.msg}") from error
    except RecursionError:
        raise InputError(f"{file} is nested too deeply for a policy") from None
    check_policy(text, list(ownership.attach(cluster).topology.zones_by_region))
    change(cluster, region, force, as_json, action="put-policy", user=user, name=name or file.stem, policy=text)


def check_policy(policy: str, regions: list[str]) -> None:
    """Refuse a policy that would allow more than it seems to, because an action or a resource in it matches nothing.
    IAM accepts those, but a misspelt action in a Deny forbids nothing. Where it would allow less, only say so."""
    try:
        statements = read_policy(policy)
    except MalformedPolicy as error:
        raise InputError(str(error)) from error
    widening: list[str] = []
    narrowing: list[str] = []
    for each in statements:
        (widening if each.allow == each.other_actions else narrowing).extend(unknown_actions(each.actions))
        (widening if each.allow == each.other_resources else narrowing).extend(far_resources(each.resources, regions))
    if widening:
        lines = ["the policy would allow more than it says:", *dict.fromkeys(widening)]
        raise InputError("\n  ".join(lines), hint="Nothing was changed. Correct these, or remove them.")
    for said in dict.fromkeys(narrowing):
        console().print(said, markup=False, emoji=False, soft_wrap=True)


def unknown_actions(actions: Iterable[str]) -> Iterator[str]:
    """Describe the actions that are meant for DynamoDB, and that no request here needs."""
    from cluster.api import OPERATIONS, STREAM_OPERATIONS
    from cluster.api.access.permissions import OTHER_ACTIONS

    known = [*OPERATIONS, *STREAM_OPERATIONS, *OTHER_ACTIONS]
    for action in actions:
        service, _, pattern = action.partition(":")
        if nearest(service, ["dynamodb"]) and not any(like(f"dynamodb:{name.lower()}", action) for name in known):
            meant = f"; did you mean dynamodb:{near}?" if (near := nearest(pattern, known)) else ""
            yield f"no request here needs {action}{meant}"


def far_resources(arns: Iterable[str], regions: list[str]) -> Iterator[str]:
    """Describe the ARNs in regions that the cluster lacks, as in a policy copied from AWS."""
    for arn in arns:
        match arn.split(":"):
            case [_, _, "dynamodb", named, _, *_] if "${" not in named:
                if not any(like(region, named) for region in regions):
                    yield f"no table here is {arn}: the region is {' or '.join(regions)}"


@app.command()
def delete_policy(
    user: User,
    name: str,
    cluster: ClusterOption = None,
    region: Region = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Remove a policy from a user."""
    change(cluster, region, force, as_json, action="delete-policy", user=user, name=name)


@app.command()
def delete_user(
    user: User,
    cluster: ClusterOption = None,
    region: Region = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Remove a user with its access keys and policies."""
    change(cluster, region, force, as_json, action="delete-user", user=user)


@app.command()
def disable_key(
    key: Key, cluster: ClusterOption = None, region: Region = None, force: ForceOption = False, as_json: AsJson = False
) -> None:
    """Make the tables of a customer key inaccessible. Nothing is deleted."""
    change(cluster, region, force, as_json, action="disable-key", name=key)


@app.command()
def enable_key(
    key: Key, cluster: ClusterOption = None, region: Region = None, force: ForceOption = False, as_json: AsJson = False
) -> None:
    """Make the tables of a customer key accessible again."""
    change(cluster, region, force, as_json, action="enable-key", name=key)
