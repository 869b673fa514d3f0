"""``blackstart cluster stream tail TABLE``: a table's changes as they happen."""

from __future__ import annotations

import asyncio
import json
import sys
from contextlib import suppress
from datetime import UTC, datetime
from typing import Annotated

import typer

from blackstart._shared.command_line.options import ClusterOption
from blackstart.errors import InputError, PlatformError
from cluster.commands.ownership import attach
from cluster.gameday.evidence.stream import calls_to
from loadgen.dynamodb.streams.consumer import Call, CallRefused, Consumer, Json, ask

app = typer.Typer(add_completion=False)

POLL_S = 0.25
ROUNDS_UNANSWERED_MAX = 120
VALUE_CHARACTERS = 60
TABLE_HELP = "A table that has a stream, or had one today; also a deleted one, until another takes its name."


@app.callback()
def stream() -> None:
    """Read the stream of a table."""


@app.command()
def tail(
    table: Annotated[str, typer.Argument(metavar="TABLE", help=TABLE_HELP)],
    cluster: ClusterOption = None,
    region: Annotated[str | None, typer.Option(help="The region to use; by default the first.")] = None,
    from_start: Annotated[bool, typer.Option("--from-start", help="Begin with the oldest record, not now.")] = False,
    count: Annotated[int | None, typer.Option("--count", "-n", min=1, help="Stop after this many records.")] = None,
    as_json: Annotated[bool, typer.Option("--json", help="Print one record per line, in GetRecords format.")] = False,
) -> None:
    """Print a table's changes, those of each item in order, until Ctrl-C or the end of the stream."""
    it = attach(cluster)
    if region is not None and region not in it.topology.zones_by_region:
        raise InputError(
            f"cluster {it.id} has no region {region}", hint=f"It has {', '.join(it.topology.zones_by_region)}."
        )
    call = calls_to(it, region or it.region)
    try:
        asyncio.run(_follow(call, table, "TRIM_HORIZON" if from_start else "LATEST", count or sys.maxsize, as_json))
    except KeyboardInterrupt:
        if count is not None:  # otherwise Ctrl-C is the normal exit
            raise
    except CallRefused as refused:
        raise InputError(f"the stream of {table} cannot be read: {refused}") from refused


async def _newest_stream(call: Call, table: str) -> str:
    """The ARN of the newest stream. A deleted table's stays listed for a day, even if its name is reused."""
    with suppress(CallRefused):
        if (shown := await ask(call, "DynamoDB_20120810.DescribeTable", {"TableName": table})) is None:
            raise _silent()
        if "LatestStreamArn" not in shown["Table"]:
            raise _no_stream(table)
    request, arn = {"TableName": table}, ""
    while (page := await ask(call, "DynamoDBStreams_20120810.ListStreams", request)) is not None:
        arn = page["Streams"][-1]["StreamArn"] if page["Streams"] else arn
        if not arn:
            raise _no_stream(table)
        if "LastEvaluatedStreamArn" not in page:
            return arn
        request["ExclusiveStartStreamArn"] = arn
    raise _silent()


async def _follow(call: Call, table: str, start: str, left: int, as_json: bool) -> None:
    def deliver(shard: str, record: Json) -> None:
        nonlocal left
        if left:
            left -= 1
            print(json.dumps(record) if as_json else line_of(record), flush=True)

    arn = await _newest_stream(call, table)
    consumer, unanswered = Consumer(call, arn, deliver, start), 0
    await consumer.poll()
    print(f"following {arn}", file=sys.stderr)
    while left and not consumer.ended:
        came = await consumer.poll()
        unanswered = 0 if consumer.answered or came else unanswered + 1
        if unanswered == 1:
            print("some shards do not answer; trying again", file=sys.stderr)
        if unanswered > ROUNDS_UNANSWERED_MAX:
            raise _silent()
        await asyncio.sleep(0 if came else POLL_S)
    if left:
        print("the stream is disabled, and this is its end", file=sys.stderr)


def _no_stream(table: str) -> InputError:
    wanted = "--stream-specification StreamEnabled=true,StreamViewType=NEW_AND_OLD_IMAGES"
    hint = f"aws dynamodb update-table --table-name {table} {wanted} gives it one."
    return InputError(f"table {table} has no stream", hint=hint)


def _silent() -> PlatformError:
    return PlatformError("the cluster does not answer", hint="blackstart cluster status shows the problem.")


def line_of(record: Json) -> str:
    """Format a record's time, event, key and changed attributes, as far as the stream's view shows them."""
    change = record["dynamodb"]
    when = datetime.fromtimestamp(change["ApproximateCreationDateTime"], UTC)
    old, new, keys = change.get("OldImage", {}), change.get("NewImage", {}), change["Keys"]
    parts = [f"{when:%H:%M:%S}Z", "EXPIRE" if "userIdentity" in record else record["eventName"]]
    parts.append(" ".join(f"{_text(name)[1:-1]}={_value(value)}" for name, value in keys.items()))
    for name in sorted((old.keys() | new.keys()) - keys.keys()):
        if old.get(name) != new.get(name):
            states = [_value(image[name]) if name in image else "-" for image in (old, new) if image]
            parts.append(f"{_text(name)[1:-1]}: {' -> '.join(states)}")
    return "  ".join(parts)


def _value(value: Json) -> str:
    ((kind, content),) = value.items()
    text = content if kind == "N" else _text(None if kind == "NULL" else content)
    return text if len(text) <= VALUE_CHARACTERS else text[: VALUE_CHARACTERS - 3] + "..."


def _text(content: object) -> str:
    """Encode a value as JSON, escaping any character that a terminal would interpret."""
    text = json.dumps(content, ensure_ascii=False)
    return text if text.isprintable() else json.dumps(content)
