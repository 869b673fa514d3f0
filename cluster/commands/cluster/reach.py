"""A cluster's connection details, as text and as JSON."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from cluster.runtime import Cluster

SNIPPET = """\
import boto3
dynamodb = boto3.resource("dynamodb", endpoint_url="{url}", region_name="{region}",
                          aws_access_key_id="{access_key}", aws_secret_access_key="{secret_key}")
table = dynamodb.Table("hello")
table in dynamodb.tables.all() or dynamodb.create_table(
    TableName="hello", BillingMode="PAY_PER_REQUEST", KeySchema=[{{"AttributeName": "pk", "KeyType": "HASH"}}],
    AttributeDefinitions=[{{"AttributeName": "pk", "AttributeType": "S"}}])
table.wait_until_exists()
table.put_item(Item={{"pk": "black", "start": 1}})
print(table.get_item(Key={{"pk": "black"}}, ConsistentRead=True)["Item"])
"""


def show_reach(made: Cluster, address: str | None = None) -> None:
    """Print a cluster's endpoints and a boto3 snippet that connects to it. Avoids the ``rich`` library, which
    ``blackstart serve`` does not otherwise need. ``address`` is the region's."""
    if address:
        print(f"  region  {address}")
    for az, url in sorted(made.endpoints.items()):
        print(f"  zone {az}  {url}" + (f"  {made.topology.region_of(az)}" if made.topology.regions else ""))
    print("\nPaste into Python (pip install boto3):")
    url = address or next(iter(made.endpoints.values()))
    text = SNIPPET.format(url=url, region=made.region, access_key=made.access_key, secret_key=made.secret_key)
    print(text, flush=True)


def described(made: Cluster) -> dict[str, Any]:
    """A cluster's id, endpoints and credentials, as ``cluster up --json`` prints them."""
    by_region: dict[str, list[str]] = {}
    for az, url in sorted(made.endpoints.items()):
        by_region.setdefault(made.topology.region_of(az), []).append(url)
    return {
        "schema": 1,
        "cluster": made.id,
        "runtime": made.kind,
        "endpoints": [url for _, url in sorted(made.endpoints.items())],
        "access_key": made.access_key,
        "secret_key": made.secret_key,
        "region": made.region,
        **({"regions": by_region} if made.topology.regions else {}),
    }
