"""ImportTable: a new table with the items of files in a bucket."""

from __future__ import annotations

from typing import Any

from cluster.api import create_table, index_schemas, restores, throughput, transfers
from cluster.api.fields import Field, FieldTable
from cluster.api.operation import ControlOperation
from cluster.core.errors import invalid
from cluster.wire.json import encode

TABLE = (
    restores.TARGET._replace(name="TableName", table=True),
    index_schemas.DEFINITIONS._replace(required=True),
    index_schemas.KEY_SCHEMA,
    throughput.BILLING_MODE,
    throughput.THROUGHPUT,
    throughput.ON_DEMAND,
    throughput.SSE,
    index_schemas.GLOBALS,
)
SOURCE = (transfers.BUCKET_OWNER, transfers.BUCKET, Field("S3KeyPrefix", "str", length=(0, 1024)))
CSV = (
    Field("Delimiter", "str", pattern=r"[,;:|\t ]", length=(1, 1)),
    Field("HeaderList", "list", length=(1, 255), element=Field("member", "str", length=(1, 65536))),
)
FIELDS = FieldTable(
    transfers.CLIENT_TOKEN,
    Field("S3BucketSource", "struct", required=True, members=SOURCE),
    Field("InputFormat", "str", required=True, enum=("DYNAMODB_JSON", "ION", "CSV")),
    Field("InputFormatOptions", "struct", members=(Field("Csv", "struct", members=CSV),)),
    Field("InputCompressionType", "str", enum=("GZIP", "ZSTD", "NONE")),
    Field("TableCreationParameters", "struct", required=True, members=TABLE),
)


def check_request(body: dict[str, Any]) -> dict[str, Any]:
    """Validate ImportTable and return ``name``, ``table`` (as from CreateTable) and ``wanted`` (its members)."""
    FIELDS.check(body)
    wanted: dict[str, Any] = {"InputCompressionType": "NONE", **transfers.given(body, FIELDS.fields)}
    if wanted.get("InputFormatOptions") and wanted["InputFormat"] != "CSV":
        raise invalid(
            f"Invalid Request: Unsupported InputFormatOptions for the given input format: {body['InputFormat']}."
        )
    if body["TableCreationParameters"].get("VectorIndexes"):
        raise invalid("Invalid Request: Vector indexes are not supported by this database")
    table = create_table.check_request(wanted["TableCreationParameters"])
    return {"name": table["name"], "table": table, "wanted": wanted}


OPERATION = ControlOperation("ImportTable", check_request, encode)
