"""The validation tables against botocore's service model: the same members, with the same constraints. Where ours
differ, the reason stands here."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from importlib import import_module

import botocore.session
import pytest
from botocore.model import ListShape, MapShape, Shape, StructureShape

from cluster.api import OPERATIONS
from cluster.api.fields import TABLE_NAME, FieldTable
from cluster.api.members import Field

MODEL = botocore.session.get_session().get_service_model("dynamodb")
MEASURED = {"string": "length", "list": "length", "map": "length", "integer": "value", "long": "value"}

WORDS_OF_ITS_OWN = "refused by a check with words of its own"
DIFFERENCES: Mapping[str, str] = {
    "TableArn length": "a name or an ARN; the name in it has 255 characters at most",
    "TableArn pattern": "the model lists what an ARN may have; the service holds the name to its own pattern",
    "AttributeName length": WORDS_OF_ITS_OWN,
    "AttributeNameList length": "the service bounds it, the model does not",
    "PositiveIntegerObject value": "an Integer has 32 bits",
    "PositiveLongObject value": "a Long has 64 bits",
    "PreparedStatementParameters length": "bounded by the request's size",
    "PreparedStatementParameters element": "attribute values, read with the statement",
    "KeySchema length": "the service refuses a third element of a table's key",
    "TagKeyString length": WORDS_OF_ITS_OWN,
    "TableClass enum": WORDS_OF_ITS_OWN,
    "WriteRequests length": WORDS_OF_ITS_OWN,
    "Tag.Key required": WORDS_OF_ITS_OWN,
    "Tag.Value required": WORDS_OF_ITS_OWN,
    "ResourceArn required": WORDS_OF_ITS_OWN,
    "CreateTableInput.AttributeDefinitions required": "only a replica of another region's table needs none",
    "CreateTableInput.KeySchema required": "only a replica of another region's table needs none",
    "S3Bucket pattern": "the same names; the model's pattern takes cubic time to refuse a long one",
    "S3Bucket length": "no least length is one of 0",
    "S3Prefix length": "no least length is one of 0",
    "CsvHeader pattern": "columns may have names beyond ASCII, as in a file's own header",
    "RestoreTableFromBackupInput.VectorIndexOverride missing": WORDS_OF_ITS_OWN,
    "RestoreTableToPointInTimeInput.VectorIndexOverride missing": WORDS_OF_ITS_OWN,
    "TableCreationParameters.VectorIndexes missing": WORDS_OF_ITS_OWN,
    "ReplicationGroupUpdateList length": WORDS_OF_ITS_OWN,
    "ReplicationGroupUpdate.Disassociate missing": "refused, as an update without an action",
    "ReplicaGlobalSecondaryIndexList length": "only names are taken, which change nothing",
    "ReplicaGlobalSecondaryIndexList element": "only names are taken, which change nothing",
    "AutoScalingPolicyName pattern": "the same characters; Python has no name for their class",
    "GlobalSecondaryIndexAutoScalingUpdateList length": "bounded by the request's size",
    "ReplicaAutoScalingUpdateList length": "bounded by the request's size",
    "GlobalSecondaryIndexAutoScalingUpdate.IndexName required": "without one it would be taken for the table's",
    "ReplicaGlobalSecondaryIndexAutoScalingUpdate.IndexName required": "without one it would be taken for the table's",
    "RegionName length": "an empty one would be taken for all regions",
}
UNSERVED = {
    "CreateTable": {
        "GlobalTableSourceArn",
        "GlobalTableSettingsReplicationMode",
        "VectorIndexes",
    },
    "UpdateTable": {
        "GlobalTableWitnessUpdates",
        "GlobalTableSettingsReplicationMode",
        "DisassociationProtectionEnabled",
        "VectorIndexUpdates",
    },
}
"""Members that belong to what this database does not have, and refuses by name."""


def fields_of(operation: str) -> tuple[Field, ...]:
    """An operation's validation table, from its module."""
    module = re.sub(r"(?<!^)(?=[A-Z])", "_", operation).lower()
    table: FieldTable = getattr(import_module(f"cluster.api.{module}"), "FIELDS", FieldTable())
    return table.fields


def differences(shape: Shape, field: Field) -> Iterator[str]:
    """Where a field, or one inside it, is not as the model has it: ``<shape> <what>``."""
    limits = (shape.metadata.get("min"), shape.metadata.get("max"))
    measured = MEASURED.get(shape.type_name)
    if measured is not None and limits != (getattr(field, measured) or (None, None)):
        yield f"{shape.name} {measured}"
    if set(shape.metadata.get("enum", ())) != set(field.enum):
        yield f"{shape.name} enum"
    if shape.metadata.get("pattern") != field.pattern:
        yield f"{shape.name} pattern"
    if isinstance(shape, StructureShape) and field.kind == "struct":
        yield from differences_of_members(shape, field.members)
    if isinstance(shape, (ListShape, MapShape)) and field.kind != "item":
        inside = shape.member if isinstance(shape, ListShape) else shape.value
        if field.element is None:
            yield f"{shape.name} element"
        else:
            yield from differences(inside, field.element)


def differences_of_members(shape: StructureShape, fields: tuple[Field, ...]) -> Iterator[str]:
    known = {field.name: field for field in fields}
    for name, member in shape.members.items():
        if name not in known:
            yield f"{shape.name}.{name} missing"
            continue
        if (name in shape.required_members) != known[name].required:
            yield f"{name if name == 'ResourceArn' else f'{shape.name}.{name}'} required"
        yield from differences(member, known[name])
    for name in known:
        if name not in shape.members:
            yield f"{shape.name}.{name} unknown"


def all_differences() -> dict[str, list[str]]:
    """By operation that is served."""
    found = {}
    for name in OPERATIONS:
        shape = MODEL.operation_model(name).input_shape
        assert isinstance(shape, StructureShape)
        ignored = {f"{shape.name}.{member} missing" for member in UNSERVED.get(name, ())}
        here = list(differences_of_members(shape, fields_of(name)))
        assert ignored <= set(here), f"{name}: served now, or gone from the model"
        found[name] = [one for one in here if one not in ignored]
    return found


def test_the_tables_have_the_models_constraints() -> None:
    found = all_differences()
    assert {name: [one for one in here if one not in DIFFERENCES] for name, here in found.items()} == {
        name: [] for name in OPERATIONS
    }
    seen = {one for here in found.values() for one in here}
    assert [one for one in DIFFERENCES if one not in seen] == [], "no difference any more"


def test_every_member_that_names_a_table_takes_its_arn() -> None:
    def names(fields: tuple[Field, ...]) -> Iterator[Field]:
        for field in fields:
            if field.name == "TableName":
                yield field
            yield from names((*field.members, field.element) if field.element is not None else field.members)

    found = {name: list(names(fields_of(name))) for name in OPERATIONS}
    assert len(found["TransactWriteItems"]) == 4
    assert [name for name, fields in found.items() if not all(field.table for field in fields)] == []


@pytest.mark.parametrize(
    ("field", "said"),
    [
        (TABLE_NAME._replace(length=(3, 1024)), ["TableArn length", "TableArn pattern"]),
        (TABLE_NAME._replace(length=(1, 1024), pattern=None, enum=("A",)), ["TableArn enum"]),
    ],
)
def test_a_table_that_differs_is_caught(field: Field, said: list[str]) -> None:
    shape = MODEL.operation_model("DescribeTable").input_shape
    assert isinstance(shape, StructureShape)
    assert list(differences_of_members(shape, (field,))) == said
    assert list(differences_of_members(shape, ())) == ["DescribeTableInput.TableName missing"]
