"""``blackstart cluster bucket``: the files of an application's own ImportTable and ExportTableToPointInTime."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Annotated

import typer

from blackstart._shared.command_line.options import AsJson, ClusterOption, ForceOption
from blackstart._shared.phrases import counted
from blackstart.errors import InputError
from chaos.commands.progress import working
from cluster.api import transfers
from cluster.api.tables import ACCOUNT
from cluster.commands.backups.client import ApiClient, RegionOption, tell
from cluster.commands.backups.locations import cluster_bucket, user_files
from cluster.commands.ownership import attach, attach_to_change
from cluster.core.errors import ApiError

FILE_BYTES_MAX = 15 << 20
"""A file is sent in one request."""

Inside = Annotated[str, typer.Argument(metavar="BUCKET[/FOLDER]", help="The location that the application uses.")]
AccountOption = Annotated[str, typer.Option(help="The 12-digit account id in table ARNs.")]

app = typer.Typer(add_completion=False)


@app.callback()
def bucket() -> None:
    """Copy files to and from the buckets that the API's imports and exports name. They are in the cluster's archive."""


@app.command()
def put(
    source: Annotated[Path, typer.Argument(metavar="FROM", help="A file or a directory.")],
    inside: Inside,
    account: AccountOption = ACCOUNT,
    cluster: ClusterOption = None,
    region: RegionOption = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Put files where ImportTable finds them."""
    name, folder = _read(inside, account)
    api, root = ApiClient(attach_to_change(cluster, force=force), region), source.expanduser()
    with user_files(str(root)) as place, cluster_bucket(api, name, account) as there, working("copying") as line:
        paths = [Path(file) for file in place.names() if not Path(file).name.startswith(".")]
        files = {
            _checked(str(folder / path.relative_to(root if root.is_dir() else root.parent))): path for path in paths
        }
        if large := [path for path in paths if path.stat().st_size > FILE_BYTES_MAX]:
            hint = "Split it, or use blackstart cluster import, which takes any size."
            raise InputError(f"{large[0]} has more than {FILE_BYTES_MAX >> 20} MiB", hint=hint)
        for number, (key, path) in enumerate(files.items(), 1):
            line.update(f"copying file {number}/{len(files)}")
            there.put(key, path.read_bytes())
    tell(api, as_json, f"{counted(len(files), 'file')} copied to {inside}", keys=list(files))


@app.command()
def get(
    inside: Inside,
    to: Annotated[Path, typer.Argument(metavar="TO", help="A directory. Each file is saved under its full key.")],
    account: AccountOption = ACCOUNT,
    cluster: ClusterOption = None,
    region: RegionOption = None,
    as_json: AsJson = False,
) -> None:
    """Fetch files that ExportTableToPointInTime has written."""
    name, folder = _read(inside, account)
    api = ApiClient(attach(cluster), region)
    with user_files(str(to)) as place, cluster_bucket(api, name, account) as there, working("copying") as line:
        keys = [key for key in there.listed() if Path(key).is_relative_to(folder)]
        if not keys:
            hint = "DescribeExport shows the bucket and the prefix, and the account for --account in TableArn."
            raise InputError(f"account {account} has nothing in {inside}", hint=hint)
        for number, key in enumerate(keys, 1):
            line.update(f"copying file {number}/{len(keys)}")
            place.write(key, there.get(key))
    tell(api, as_json, f"{counted(len(keys), 'file')} copied to {to}", keys=keys)


def _read(inside: str, account: str) -> tuple[str, Path]:
    """Split ``s3://bucket/folder`` into bucket name and folder, and validate the account id."""
    name, _, folder = _checked(inside.removeprefix("s3://")).partition("/")
    if not name:
        raise InputError(f"{inside!r} names no bucket")
    if not re.fullmatch("[0-9]{12}", account):
        raise InputError(f"--account {account}: an account has twelve digits")
    return name, Path(folder)


def _checked(key: str) -> str:
    try:
        transfers.check_prefix(key, repr(key))
    except ApiError as error:
        raise InputError(error.message) from error
    return key
