"""The ``blackstart`` command: puts the internal packages on the import path and runs the CLI.

A wheel hides them in ``blackstart/_inside``, because their names (``cluster``, ``reports``) may collide with a user's
packages. Only this process and its children can import them, and there they take precedence. In a checkout they are
next to this package.
"""

import os
import pkgutil
import sys
from pathlib import Path

PACKAGE = Path(__file__).resolve().parent
NEEDS_WSL = "on Windows, Blackstart runs in WSL: run 'wsl --install', and install it there"


def home() -> Path:
    """The directory that contains Blackstart's internal packages, such as ``cluster`` and ``chaos``."""
    inside = PACKAGE / "_inside"
    return inside if inside.is_dir() else PACKAGE.parent


def expose() -> None:
    """Let this process and its children import the internal packages."""
    place = str(home())
    sys.path.insert(0, place)
    inherited = os.environ.get("PYTHONPATH")
    os.environ["PYTHONPATH"] = os.pathsep.join([place, inherited] if inherited else [place])
    # Otherwise `python -m` would search the working directory first.
    os.environ["PYTHONSAFEPATH"] = "1"


def _try_shortcut(arguments: list[str]) -> None:
    """Run a command without typer and exit, if it has a shortcut that understands its arguments."""
    from chaos.commands.registry import commands

    command = commands().get(arguments[0]) if arguments else None
    if command is None or not command.shortcut:
        return
    code = pkgutil.resolve_name(command.shortcut)(arguments[1:])
    if code is not None:
        sys.exit(code)


def main() -> None:
    """Run the ``blackstart`` command, after putting the internal packages on the import path."""
    if sys.platform == "win32":
        print(f"error: {NEEDS_WSL}", file=sys.stderr)
        sys.exit(2)
    expose()
    from blackstart._shared.open_files import raise_open_files_limit

    raise_open_files_limit()
    _try_shortcut(sys.argv[1:])
    from chaos.cli import main as command

    command()


if __name__ == "__main__":
    main()
