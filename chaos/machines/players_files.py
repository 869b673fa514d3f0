"""Names the files in a private copy's directory with which a drill's players deploy."""

from __future__ import annotations

from typing import Final

FILE: Final = "players.yaml"
"""Their Compose file."""
HISTORY: Final = "history"
"""The directory with each version of it that Blackstart has deployed."""
FIRST_VERSION: Final = "1.yaml"
DEPLOY: Final = ("up", "-d", "--remove-orphans")
"""The words with which Compose deploys it."""
