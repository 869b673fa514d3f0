"""An installation of Blackstart from which ``cluster/`` has been taken away."""

import shutil
import sysconfig
import venv
from pathlib import Path
from typing import NamedTuple

from tests.helpers.places import ROOT

PLATFORM = ("blackstart", "canaries", "chaos", "loadgen", "playbooks", "reports")


class Installation(NamedTuple):
    python: str
    root: Path


def install(directory):
    """A copy of the platform, and an environment with this one's libraries but without its link to the checkout."""
    root = directory / "code"
    for package in PLATFORM:
        shutil.copytree(ROOT / package, root / package)
    shutil.copy(ROOT / "pyproject.toml", root)
    venv.create(directory / "venv", symlinks=True)
    (site,) = directory.glob("venv/lib/*/site-packages")
    # Python does not follow the links in a directory that it reaches through one.
    (site / "platform.pth").write_text(f"{root}\n{sysconfig.get_path('purelib')}\n")
    return Installation(str(directory / "venv" / "bin" / "python"), root)
