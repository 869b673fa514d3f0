"""``blackstart cluster access``: users, their access keys and policies, and the keys of encrypted tables."""

from __future__ import annotations

import json
import secrets
from pathlib import Path
from typing import Annotated, Any

import typer

from blackstart._shared.documents import source
from blackstart._shared.documents.problems import DocumentError, nearest
from blackstart.errors import InputError, PlatformError
from chaos.commands.options import AsJson, ClusterOption, ForceOption
from chaos.commands.terminal import console
from cluster import runtime
from cluster.core.access.conditions import like
from cluster.core.access.directory import USER_KEY_PREFIX
from cluster.core.access.policy import read_policy
from cluster.gameday.commands import ownership
from cluster.gameday.commands.cluster.leader import call_leader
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
            return dict(call_leader(control, admins, "access", request, final=("no-method", "api-error")))
        except RemoteError as error:
            if error.code == "no-method":
                raise InputError(f"{error.node} runs a release without users and keys", hint="Upgrade it.") from error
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
    made = runtime.attach(ownership.chosen(cluster).id)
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
    name = name or file.stem
    change(cluster, region, force, as_json, action="put-policy", user=user, name=name, policy=text)
    warn_of_unknown_actions(text)
    warn_of_other_regions(text, region or runtime.attach(ownership.chosen(cluster).id).region)


def warn_of_unknown_actions(policy: str) -> None:
    """Warn of a policy's unknown actions, which IAM accepts too. A misspelt action in a Deny forbids nothing."""
    from cluster.api import OPERATIONS, STREAM_OPERATIONS
    from cluster.api.access.permissions import OTHER_ACTIONS

    known = [*OPERATIONS, *STREAM_OPERATIONS, *OTHER_ACTIONS]
    for action in dict.fromkeys(action for statement in read_policy(policy) for action in statement.actions):
        service, _, pattern = action.partition(":")
        if service == "dynamodb" and not any(like(name.lower(), pattern) for name in known):
            meant = f"; did you mean {near}?" if (near := nearest(pattern, known)) else ""
            console().print(f"no request here needs {action}{meant}", markup=False, emoji=False, soft_wrap=True)


def warn_of_other_regions(policy: str, region: str) -> None:
    """Warn of resource ARNs in other regions, as in a policy copied from AWS: they match nothing here."""
    for arn in dict.fromkeys(arn for statement in read_policy(policy) for arn in statement.resources):
        parts = arn.split(":")
        if len(parts) > 4 and parts[2] == "dynamodb" and "${" not in parts[3] and not like(region, parts[3]):
            said = f"no table here is {arn}: the region is {region}"
            console().print(said, markup=False, emoji=False, soft_wrap=True)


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
