"""Auto scaling of global tables in the API: validating capacity settings, and describing them for all replicas."""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import Any

from cluster.api.members import Field, table_name
from cluster.api.operation import Services
from cluster.core.capacity.scaling import Policy
from cluster.core.errors import ApiError, invalid
from cluster.core.regions.roster import Scaling
from cluster.wire.json import encode

Json = dict[str, Any]

DESCRIBE, UPDATE = "DescribeTableReplicaAutoScaling", "UpdateTableReplicaAutoScaling"
PERCENT_MIN, PERCENT_MAX = 10.0, 90.0

_TRACKING = Field(
    "TargetTrackingScalingPolicyConfiguration",
    "struct",
    required=True,
    members=(
        Field("DisableScaleIn", "bool"),
        Field("ScaleInCooldown", "int"),
        Field("ScaleOutCooldown", "int"),
        Field("TargetValue", "float", required=True),
    ),
)
_POLICY_NAME = Field("PolicyName", "str", length=(1, 256), pattern="[ -~]+")
_POLICY = Field("ScalingPolicyUpdate", "struct", members=(_POLICY_NAME, _TRACKING))
_XML_TEXT = r"[\u0020-\uD7FF\uE000-\uFFFD\uD800\uDC00-\uDBFF\uDFFF\r\n\t]*"
SETTINGS = (
    Field("MinimumUnits", "int", value=(1, 2**63 - 1), shape="Long"),
    Field("MaximumUnits", "int", value=(1, 2**63 - 1), shape="Long"),
    Field("AutoScalingDisabled", "bool"),
    Field("AutoScalingRoleArn", "str", length=(1, 1600), pattern=_XML_TEXT),
    _POLICY,
)
_NEEDED = ("MaximumUnits", _POLICY.name, "MinimumUnits")


def failed(table: str) -> str:
    """The common prefix of most error messages for a rejected auto scaling update."""
    return f"Failed to update settings for global table with name: ‘{table}’"


def not_global(table: str) -> ApiError:
    """The error for a global table operation on a table that does not exist or has no replicas."""
    return ApiError("ResourceNotFoundException", f"Global table with name: '{table}' does not exist.")


def checked(table: str, given: Json, kind: str) -> str:
    """Validate Read or Write auto scaling settings and encode them for :class:`Scaling`. Raises :class:`ApiError`."""
    settings = _known(given, SETTINGS)
    if settings.pop("AutoScalingDisabled", False):
        if needless := ", ".join(repr(name) for name in _NEEDED if name in settings):
            begin = failed(table).replace("name:", "name", 1)  # as the service has it
            raise invalid(f"{begin}: Parameters {needless} must be left blank when disabling auto scaling.")
        return ""
    if missing := ", ".join(repr(name) for name in _NEEDED if name not in settings):
        raise invalid(f"{failed(table)}: Parameters {missing} are required unless auto scaling is being disabled.")
    kept = json.dumps(settings)
    policy = policy_of(kept)
    if policy.maximum < policy.minimum:
        raise invalid("Maximum capacity cannot be less than minimum capacity")
    if not PERCENT_MIN <= policy.percent <= PERCENT_MAX:
        raise invalid(
            f"For predefined metric type DynamoDB{kind}CapacityUtilization, target value must be between "
            f"'{PERCENT_MIN}' and '{PERCENT_MAX}', but was '{policy.percent}'."
        )
    return kept


def _known(given: Json, fields: Iterable[Field]) -> Json:
    there = [field for field in fields if given.get(field.name) is not None]
    return {f.name: _known(given[f.name], f.members) if f.members else given[f.name] for f in there}


def policy_of(kept: str) -> Policy:
    """Parse stored auto scaling settings, which must be enabled, into a scaling policy."""
    settings = json.loads(kept)
    tracking = settings[_POLICY.name][_TRACKING.name]
    return Policy(
        settings["MinimumUnits"],
        settings["MaximumUnits"],
        tracking["TargetValue"],
        not tracking.get("DisableScaleIn"),
        tracking.get("ScaleOutCooldown", 0),
        tracking.get("ScaleInCooldown", 0),
    )


def describe(table: Json, own_region: str, scaling: Iterable[Scaling]) -> Json:
    """Build ``TableAutoScalingDescription`` from a table's description and its auto scaling settings."""
    kept, name = {each[:2]: each.settings for each in scaling}, table["TableName"]

    def capacities(prefix: str, index: str, region: str) -> Json:
        resource = f"table/{name}/index/{index}" if index else f"table/{name}"
        return {
            f"{prefix}Provisioned{kind}CapacityAutoScalingSettings": _shown(kept.get((index, whose)), kind, resource)
            for kind, whose in (("Read", region), ("Write", ""))
        }

    states = {own_region: table["TableStatus"]} | {it["RegionName"]: it["ReplicaStatus"] for it in table["Replicas"]}
    replicas = []
    for region, state in sorted(states.items()):
        indexes = [
            {"IndexName": it["IndexName"], "IndexStatus": it["IndexStatus"], **capacities("", it["IndexName"], region)}
            for it in table.get("GlobalSecondaryIndexes") or ()
        ]
        shown = {"RegionName": region, "ReplicaStatus": state, "GlobalSecondaryIndexes": indexes}
        replicas.append(shown | capacities("Replica", "", region))
    return {"TableName": name, "TableStatus": table["TableStatus"], "Replicas": replicas}


def _shown(kept: str | None, kind: str, resource: str) -> Json:
    if not kept:
        return {"AutoScalingDisabled": True, "ScalingPolicies": []}
    settings = json.loads(kept)
    policy = {"PolicyName": f"DynamoDB{kind}CapacityUtilization:{resource}", **settings.pop(_POLICY.name)}
    return {**settings, "ScalingPolicies": [policy]}


async def plan(operation: str, request: Json, services: Services) -> bytes:
    """Describe or update replica auto scaling. Check the table first: the control plane may lack global tables."""
    try:
        table = (await services.control("DescribeTable", {"name": request["name"]}))["description"]
    except ApiError as error:
        if error.kind != "ResourceNotFoundException":
            raise
        table = {}
    if "Replicas" not in table:
        raise not_global(table_name(request["name"]))
    return encode({"TableAutoScalingDescription": await services.control(operation, request)})
