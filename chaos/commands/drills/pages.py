"""The two live pages that ``blackstart run`` serves for a drill: the players' and the facilitator's."""

from __future__ import annotations

import secrets
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

import typer
from rich.console import Console

from canaries.dashboard.access import Access
from canaries.dashboard.server import Site, server_of
from canaries.dashboard.source import ShownRun
from chaos.commands.watching.dashboard import bound
from chaos.engine.environment import Environment
from chaos.engine.stop import StopRequest, thread_crashes
from chaos.planning.prepare import Prepared
from reports.conclude import publish_entries
from reports.rundir.entries import OF_FACILITATOR, OF_PLAYERS, read_entries

FACILITATOR = "/facilitator"
ROOT_KNOWS = "Nothing is hidden from whoever can read this run's directory, or is root on this host."


class HostedDrill(NamedTuple):
    """A game day's handle on a drill whose live pages are being served.

    ``show`` points the pages at the run's directory, and ``stop`` is the game day's request to stop.
    """

    show: Callable[[Path], None]
    stop: StopRequest


@contextmanager
def hosted(
    environment: Environment, prepared: Prepared, port: int, public_url: str, out: Console, *, waits: bool
) -> Iterator[HostedDrill]:
    """Give the players their page and their system for the block.

    With ``waits``, the facilitator says when the drill begins, and when the debrief is over.
    """
    pages = DrillPages(port, public_url)
    stop = StopRequest()
    # The threads of the pages and of the players' system begin long before the run, which must not pass without them.
    with thread_crashes(stop), pages.served(), environment.handed_over() as shell_command:
        pages.announce(out, shell_command, is_hidden=prepared.playbook.is_hidden)
        if waits:
            _await_enter(out, "Press Enter to begin, once the players have their page.")
        try:
            yield HostedDrill(pages.show, stop)
        except typer.Exit:  # with the verdict
            if waits:
                with suppress(KeyboardInterrupt):
                    _await_enter(out, "The pages stay open for action items. Press Enter to end.")
            raise


class DrillPages:
    """Serves the live pages of a drill, for the players and for the facilitator.

    Their tokens are new, are stored nowhere, and end with this process.
    """

    def __init__(self, port: int, public_url: str) -> None:
        """Raises ``InputError`` if the port is taken."""
        self._listener = bound(port)
        self._base = public_url.rstrip("/") or f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        players = Access(_token(), None, _token(), OF_PLAYERS, public_url)
        facilitator = Access(_token(), _token(), _token(), (*OF_PLAYERS, *OF_FACILITATOR), public_url)
        self._players = Site("", ShownRun(None), players, self._publish)
        self._facilitator = Site(FACILITATOR, ShownRun(None, sees_secrets=True), facilitator, self._publish)
        self._publishing = threading.Lock()
        self._run: Path | None = None

    @contextmanager
    def served(self) -> Iterator[None]:
        server = server_of([self._facilitator, self._players])
        thread = threading.Thread(target=server.run, args=([self._listener],), name="pages", daemon=True)
        thread.start()
        try:
            yield
        finally:
            server.should_exit = True
            thread.join()
            # An entry that came while the run was being judged has missed its report.
            if self._run is not None and read_entries(self._run):
                self._publish()

    def _publish(self) -> None:
        assert self._run is not None
        with self._publishing:
            publish_entries(self._run)

    def show(self, run: Path) -> None:
        self._run = run
        for site in (self._players, self._facilitator):
            site.source.show(run)

    def announce(self, out: Console, shell_command: str, *, is_hidden: bool) -> None:
        players, facilitator = self._players.access, self._facilitator.access
        lines = {
            "players' page": f"{self._base}/?token={players.read}#entry={players.entry}",
            "players' shell": shell_command,
            "facilitator": f"{self._base}{FACILITATOR}/?token={facilitator.read}"
            f"#abort={facilitator.abort}&entry={facilitator.entry}",
        }
        out.print()
        for name, text in lines.items():
            if text:
                out.print(f"{name:>14}  {text}", markup=False, soft_wrap=True)
        if players.public_url:
            out.print(f"Point your proxy or tunnel at 127.0.0.1:{self._listener.getsockname()[1]}.")
        if is_hidden:
            out.print(f"Keep the facilitator's URL to yourself. {ROOT_KNOWS}", style="dim")


def _await_enter(out: Console, prompt: str) -> None:
    out.print(prompt, style="bold yellow")
    with suppress(EOFError):
        input()


def _token() -> str:
    return secrets.token_urlsafe(18)
