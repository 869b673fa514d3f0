"""Reads table definitions from CloudFormation and SAM templates, and from the AWS CLI's JSON."""

from __future__ import annotations

import json
import re
from typing import Any

import yaml

from blackstart.errors import InputError
from cluster.admin.tables import Json, Table

SIMPLE = "AWS::Serverless::SimpleTable"
TYPES = ("AWS::DynamoDB::Table", "AWS::DynamoDB::GlobalTable", SIMPLE)
INDEXES = ("GlobalSecondaryIndexes", "LocalSecondaryIndexes")
USED = ("KeySchema", "AttributeDefinitions", "PrimaryKey", "StreamSpecification", "TimeToLiveSpecification")
FORMS = (
    "Give a CloudFormation or SAM template, or the output of aws dynamodb describe-table. "
    "A file of items needs the name of its table: TABLE=FILE."
)


class _Loader(yaml.SafeLoader):
    """Reads ``!Sub x`` as ``{"Fn::Sub": x}``, and likewise the other intrinsic functions."""

    def function(self, name: str, node: Any) -> Json:
        return {name if name == "Ref" else f"Fn::{name}": getattr(self, f"construct_{node.id}")(node)}


yaml.add_multi_constructor("!", _Loader.function, _Loader)


def tables_in(name: str, data: bytes) -> list[Table]:
    """The tables that a file defines, all on demand, so that seeding is not throttled. Raises :class:`InputError`."""
    try:
        document = json.loads(data) if data.lstrip().startswith(b"{") else yaml.load(data, _Loader)
        if not isinstance(document, dict):
            raise InputError(f"{name} defines no table", hint=FORMS)
        if "Resources" not in document:
            return [_table(document.get("Table") or document.get("TableDescription") or document, {})]
        defaults = {key: it["Default"] for key, it in (document.get("Parameters") or {}).items() if "Default" in it}
        resources = document["Resources"].items()
        tables = [_resource(key, it, defaults) for key, it in resources if "Type" in it and it["Type"] in TYPES]
    except KeyError as error:
        raise InputError(f"{name} is not understood: {error} is missing", hint=FORMS) from error
    except (yaml.YAMLError, ValueError, LookupError, TypeError, AttributeError) as error:
        raise InputError(f"{name} is not understood: {error}", hint=FORMS) from error
    if not tables:
        raise InputError(f"{name} defines no table", hint=FORMS)
    return tables


def _resource(logical_id: str, resource: Json, defaults: Json) -> Table:
    given = resource.get("Properties") or {}
    properties = given | {member: _resolved(given[member], defaults) for member in USED if member in given}
    try:
        properties["TableName"] = _resolved(given.get("TableName"), defaults) or logical_id
    except InputError:
        properties["TableName"] = logical_id  # its name is known only once it is deployed
    if resource["Type"] == SIMPLE:
        key = properties.get("PrimaryKey", {"Name": "id", "Type": "String"})
        properties["KeySchema"] = [{"AttributeName": key["Name"], "KeyType": "HASH"}]
        properties["AttributeDefinitions"] = [{"AttributeName": key["Name"], "AttributeType": key["Type"][0]}]
    return _table(properties, defaults)


def _table(given: Json, defaults: Json) -> Table:
    definition = {member: given[member] for member in ("TableName", "KeySchema", "AttributeDefinitions")}
    for member in filter(given.get, INDEXES):
        parts = ("IndexName", "KeySchema", "Projection")
        definition[member] = [{part: _resolved(index[part], defaults) for part in parts} for index in given[member]]
    if view := (given.get("StreamSpecification") or {}).get("StreamViewType"):
        definition["StreamSpecification"] = {"StreamEnabled": True, "StreamViewType": view}
    ttl = given.get("TimeToLiveSpecification") or {}
    attribute = ttl["AttributeName"] if str(ttl.get("Enabled")).lower() == "true" else ""
    return Table({**definition, "BillingMode": "PAY_PER_REQUEST"}, attribute)


def _resolved(value: Any, defaults: Json) -> Any:
    """Evaluate Ref, Sub and Join with the parameters' defaults. Raises :class:`InputError` for other functions."""
    match value:
        case {"Ref": str(name)} if name in defaults:
            return str(defaults[name])
        case {"Fn::Sub": str(text)}:
            return re.sub(r"\$\{(.*?)\}", lambda found: _resolved({"Ref": found[1]}, defaults), text)
        case {"Fn::Join": [separator, parts]}:
            return separator.join(_resolved(parts, defaults))
        case dict() if any(key == "Ref" or key.startswith("Fn::") for key in value):
            raise InputError(f"{value} cannot be evaluated", hint="Write a value, or a parameter with a default.")
        case dict():
            return {key: _resolved(each, defaults) for key, each in value.items()}
        case list():
            return [_resolved(each, defaults) for each in value]
    return value
