"""What exports and imports share: buckets, client tokens, pages of lists, and the manifests of an export."""

from __future__ import annotations

import hashlib
import json
import re
from base64 import b32encode, b64encode
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any

from cluster.api.fields import Field
from cluster.api.members import ARN
from cluster.core.backups.records import DONE, RUNNING, Job
from cluster.core.errors import invalid
from cluster.wire.json import encode

BUCKET = Field("S3Bucket", "str", required=True, pattern=r"[a-z0-9A-Z][.\-a-zA-Z0-9_]*[a-z0-9A-Z]", length=(0, 255))
BUCKET_OWNER = Field("S3BucketOwner", "str", pattern="[0-9]{12}")
CLIENT_TOKEN = Field("ClientToken", "str", pattern=r"^[^\$]+$")
TABLE_ARN = Field("TableArn", "str", length=(1, 1024))
KEPT_BYTES_MAX = 131_072
PAGE_MAX = 25
TOKEN_BYTES = 56
"""SDKs want at least 112 hex digits."""

_FOLDER = re.compile(r"(?!\.)[A-Za-z0-9_.=:+@ -]{1,200}")


def given(body: Mapping[str, Any], fields: Sequence[Field]) -> dict[str, Any]:
    """A checked request as the catalog may keep it: without nulls and unknown members, at any depth."""
    known: dict[str, Any] = _known(body, Field("", "struct", members=tuple(fields)))
    if len(encode(known)) > KEPT_BYTES_MAX:
        raise invalid(f"Invalid Request: its parameters take more than {KEPT_BYTES_MAX} bytes")
    return known


def _known(value: Any, field: Field) -> Any:
    if field.kind == "struct":
        return {one.name: _known(value[one.name], one) for one in field.members if value.get(one.name) is not None}
    if field.kind != "list" or field.element is None:
        return value
    if None in value:
        raise invalid(f"Invalid Request: {field.name} has a member that is null")
    return [_known(one, field.element) for one in value]


def digest_of(wanted: Mapping[str, Any]) -> str:
    return hashlib.sha256(json.dumps(wanted, sort_keys=True).encode()).hexdigest()


def check_prefix(prefix: str, called: str = "S3Prefix") -> None:
    """Reject an S3 prefix that is not a path of plain names, since the archive may be a directory."""
    if prefix.strip("/") and not all(map(_FOLDER.fullmatch, prefix.strip("/").split("/"))):
        raise invalid(
            f"Invalid Request: each part of {called} must have 1 to 200 letters, digits, spaces or characters of "
            "_.=:+@- and may not begin with a dot"
        )


def table_arn(body: Mapping[str, Any]) -> str:
    if not ARN.fullmatch(body["TableArn"]):
        raise invalid("Invalid Request: Table ARN is invalid.")
    return str(body["TableArn"])


def read_list(body: Mapping[str, Any], size: str) -> dict[str, Any]:
    """Parse a validated ListExports or ListImports request into ``{"limit", "after"}`` and any table's ``"name"``."""
    try:
        after = bytes.fromhex(body.get("NextToken") or "").decode().strip()
    except ValueError:
        raise invalid(f"Invalid Request: Provided nextToken is invalid: {body['NextToken']}") from None
    table = {"name": table_arn(body)} if body.get("TableArn") else {}
    return {"limit": body.get(size) or PAGE_MAX, "after": after, **table}


def respond_list(answer: Mapping[str, Any], member: str, shown: Sequence[str]) -> bytes:
    """Encode a page of exports or imports from ``found`` (descriptions) and ``last`` (the last id, if more follow)."""
    body: dict[str, Any] = {member: [{name: one[name] for name in shown if name in one} for one in answer["found"]]}
    if answer["last"]:
        body["NextToken"] = answer["last"].ljust(TOKEN_BYTES).encode().hex()
    return encode(body)


def description(job: Job) -> dict[str, Any]:
    """Build the ``ExportDescription`` or ``ImportTableDescription`` of an export or import job."""
    completed = job.status == DONE and "FailureCode" not in job.shown
    status = "IN_PROGRESS" if job.status == RUNNING else "COMPLETED" if completed else "FAILED"
    return {**job.shown, f"{job.kind.capitalize()}Status": status}


def export_folder(export: Mapping[str, Any]) -> str:
    """Where in its bucket an export's manifests lie."""
    return f"{export.get('S3Prefix', '').strip('/')}/AWSDynamoDB/{export['ExportArn'].rpartition('/')[2]}".lstrip("/")


def data_folder(export: Mapping[str, Any]) -> str:
    """Where in its bucket an export's data files lie. Incremental exports share one folder."""
    folder = export_folder(export)
    return f"{folder.rpartition('/')[0] if export.get('IncrementalExportSpecification') else folder}/data"


def data_key(export: Mapping[str, Any], group: str, number: int) -> str:
    """The key of one of the data files that an export writes for a partition."""
    unique = hashlib.sha256(f"{export['ExportArn']} {group} {number}".encode())
    name = b32encode(unique.digest()).decode().lower()[:26]
    return f"{data_folder(export)}/{name}.{'ion' if export['ExportFormat'] == 'ION' else 'json'}.gz"


def manifests(export: Mapping[str, Any], files: Sequence[Mapping[str, Any]]) -> dict[str, bytes]:
    """The objects that describe a finished export, by key; the summary is the last."""
    folder, between = export_folder(export), export.get("IncrementalExportSpecification")
    summary = {
        "version": "2023-08-01" if between else "2020-06-30",
        "exportArn": export["ExportArn"],
        "startTime": iso(export["StartTime"]),
        "endTime": iso(export["EndTime"]),
        "tableArn": export["TableArn"],
        "tableId": export["TableId"],
        "s3Bucket": export["S3Bucket"],
        "s3Prefix": export.get("S3Prefix"),
        "s3SseAlgorithm": export["S3SseAlgorithm"],
        "s3SseKmsKeyId": export.get("S3SseKmsKeyId"),
        "manifestFilesS3Key": f"{folder}/manifest-files.json",
        "billedSizeBytes": export["BilledSizeBytes"],
        "itemCount": export["ItemCount"],
        "outputFormat": export["ExportFormat"],
        "exportType": export["ExportType"],
    }
    if between:
        summary["exportFromTime"], summary["exportToTime"] = (
            iso(between["ExportFromTime"]),
            iso(between["ExportToTime"]),
        )
        summary["outputView"] = between["ExportViewType"]
    else:
        summary["exportTime"] = iso(export["ExportTime"])
    objects = {f"{folder}/_started": b""}
    for name, data in (("files", b"".join(encode(file) + b"\n" for file in files)), ("summary", encode(summary))):
        objects[f"{folder}/manifest-{name}.md5"] = b64encode(hashlib.md5(data, usedforsecurity=False).digest())
        objects[f"{folder}/manifest-{name}.json"] = data
    return objects


def iso(seconds: float) -> str:
    """Format seconds since the epoch in ISO 8601, such as ``2026-01-31T12:00:00.000Z``."""
    return datetime.fromtimestamp(seconds, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def instant(wall_ms: int) -> str:
    """Format epoch milliseconds in ISO 8601 as AWS's error messages do: a whole second has no fraction."""
    return iso(wall_ms / 1000).replace(".000Z", "Z")
