"""The ``blackstart`` command: it finds the platform's own packages and hands over to them.

A wheel carries them in ``blackstart/_inside``, out of sight, because their plain names (``cluster``, ``reports``) may
be those of packages that a user has. Only this process and the ones that it starts see them; they come first there,
whatever else has their names. In a checkout they lie beside this package.
"""

import os
import sys
from pathlib import Path

PACKAGE = Path(__file__).resolve().parent


def home() -> Path:
    """The directory of ``cluster``, ``chaos`` and the others."""
    inside = PACKAGE / "_inside"
    return inside if inside.is_dir() else PACKAGE.parent


def main() -> None:
    """The console script."""
    place = str(home())
    sys.path.insert(0, place)
    inherited = os.environ.get("PYTHONPATH")
    os.environ["PYTHONPATH"] = os.pathsep.join([place, inherited] if inherited else [place])
    # `python -m` would look into the directory that it was called from before it looks here.
    os.environ["PYTHONSAFEPATH"] = "1"
    if sys.argv[1:2] == ["serve"]:
        from chaos.commands.serving import plainly, serve
        from chaos.exits import exit_code_of

        if options := plainly(sys.argv[2:]):
            sys.exit(exit_code_of(lambda: serve(options)))
    from chaos.cli import main as command

    command()


if __name__ == "__main__":
    main()
