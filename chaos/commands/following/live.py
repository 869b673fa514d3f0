"""Live progress of a run: its phase, client results, active faults and recent events.

A terminal gets a panel that is redrawn; other output gets one line per significant event. The display only reads events
and does not affect the run.
"""

from __future__ import annotations

import select
import sys
import threading
import time
from collections import deque
from collections.abc import Callable

from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.markup import escape
from rich.panel import Panel
from rich.table import Table
from rich.text import Text

from blackstart._shared.phrases import action_state
from chaos.commands.progress import redraws
from chaos.planning.prepare import Prepared
from reports.judges.drill.player_steps import step_of
from reports.rundir import Event
from reports.rundir.events import PHASES
from reports.rundir.vocabulary.database import RedundancyEvent
from reports.rundir.vocabulary.drills import DeadlineEvent, IncidentEvent, LobbyEvent, RestartEvent, StepEvent
from reports.rundir.vocabulary.game_days import LoadEvent

SILENT_S = 10.0
"""Wall-clock seconds of silence after which the display says that a simulation or the verification goes on."""
BARS = "▁▂▃▄▅▆▇█"
WIDTH = 48
ECHO = 4
"""Columns reserved for the terminal's echo of Ctrl-C, twice: a wrapped line would not be erased."""
BORDER = 6
"""Columns of the panel's border that its subtitle cannot use."""
STYLE = {"confirmed": "green", "healed": "green", "mismatch": "red", "failed": "red", "ended": "green"}

INCIDENT = {
    "harm": "the load is being hurt",
    "mitigated": "the incident is mitigated",
    "expired": "the time is up",
    "called-off": "the drill is called off, since its fault has not taken effect",
    "harmless": "the fault has hurt nobody so far; Ctrl-C ends the drill",
    "postponed": "the fault is due, and waits until the load is healthy",
}


class ScreenState:
    """What the terminal shows of a running game day, kept up to date from the run's events."""

    def __init__(self) -> None:
        self.t = 0.0
        self.phase = ""
        self.done: list[str] = []
        self.deploy = ""
        self.zones: dict[str, deque[LoadEvent]] = {}
        self.faults: dict[str, tuple[str, list[str], str]] = {}
        self.redundancy: RedundancyEvent | None = None
        self.alarms: list[str] = []
        """The firing alarms."""
        self.last: deque[str] = deque(maxlen=6)

    def take(self, event: Event) -> str | None:
        """Apply an event; return the line to display for it, if any."""
        self.t = max(self.t, float(event.get("t", 0.0)))
        if event["event"] == "load":
            self.zones.setdefault(str(event.get("source", event["az"])), deque(maxlen=WIDTH)).append(event)
            return None
        line = self.line(event)
        # The panel has a line of its own for redundancy, which would push all else out of the recent events.
        if line is not None and event["event"] != "redundancy":
            self.last.append(f"{event['t']:7.1f}s  {line}")
        return line

    def line(self, event: Event) -> str | None:
        if event["event"] == "phase":
            name = str(event["phase"])
            if event["state"] == "end":
                self.done.append(name)
                return None
            self.phase = name
            return f"phase: {name}"
        if event["event"] == "fault":
            name, state = str(event["name"]), action_state(str(event.get("fault_kind")), str(event["state"]))
            self.faults[name] = (state, list(event.get("targets", [])), str(event.get("detail", "")))
            return f"{name}: {state}" + (f" ({event['detail']})" if event.get("detail") else "")
        if event["event"] == "redundancy":
            before, self.redundancy = self.redundancy, event
            if before and redundancy_text(before) == redundancy_text(event):
                return None
            return redundancy_text(event)
        if event["event"] == "leader":
            return f"{event['group']}: leader {event['previous'] or 'nobody'} -> {event['node'] or 'nobody'}"
        if event["event"] == "node":
            why = f" ({event['detail']})" if event["state"] == "ended" else ""
            return f"{event['node']} is {event['state']}{why}"
        if event["event"] == "shift":
            return str(event["text"])
        if event["event"] == "pod":
            return f"{event['node']} {event['text']}"
        if event["event"] == "probe":
            result = (
                "has no data" if event.get("no_data") else f"{event['value']} {'holds' if event['ok'] else 'FAILS'}"
            )
            return f"steady state {event['name']}: {event['query']} {result}"
        if event["event"] == "alarm":
            fired = event["state"] == "fired"
            self.alarms = [name for name in self.alarms if name != event["name"]] + ([str(event["name"])] * fired)
            return f"alarm {event['name']} {event['state']}"
        if event["event"] in ("restart", "step", "incident", "lobby", "deadline"):
            return drill_line(event)
        if event["event"] == "alert":
            muted = event["alertmanager"] not in ("", "active")
            labels = ", ".join(f"{label}={value}" for label, value in event["labels"].items())
            return f"alert {event['name']} ({labels}) is {event['alertmanager'] if muted else event['state']}"
        return str(event["text"]) if event["event"] in ("note", "deployment") else None


class Display:
    """Terminal display of a running game day. A context manager; :meth:`take` may be called from any thread."""

    def __init__(self, prepared: Prepared, console: Console) -> None:
        self.prepared = prepared
        self.console = console
        self.state = ScreenState()
        self.simulated: Callable[[], float] | None = None
        """The clock of a simulation: one with much to repair can take minutes without an event."""
        self.page_url = ""
        """That of the run's live page, which a long plan has pushed off the screen."""
        self._lock = threading.Lock()
        self._live: Live | None = None
        self._said_at = self._heard_at = time.monotonic()
        self._over = threading.Event()

    def __enter__(self) -> Display:
        if redraws(self.console):
            self._start_live()
        threading.Thread(target=self._break_silence, daemon=True).start()
        return self

    def _start_live(self) -> None:
        """Always a new one: one that is started again erases as many lines above it as it has had before."""
        self._live = Live(get_renderable=self.picture, console=self.console, refresh_per_second=4, transient=True)
        self._live.start()

    def __exit__(self, *_: object) -> None:
        self._over.set()
        if self._live is not None:
            self._live.stop()
            self._live = None

    def take(self, event: Event) -> None:
        """Apply an event of the run to the screen state, and print it if there is no live display."""
        if event["event"] == "page":  # above the panel, where it stays
            self.console.print(page_line(str(event["name"]), str(event["url"])), soft_wrap=True)
            return
        with self._lock:
            line = self.state.take(event)
            self._heard_at = time.monotonic()
        if line is not None and not quiet(event):
            self._say(event["t"], line)

    def _say(self, t: float, line: str) -> None:
        self._said_at = time.monotonic()
        if self._live is None:
            self.console.print(f"{t:7.1f}s  {line}", markup=False, highlight=False, soft_wrap=True)

    def _break_silence(self) -> None:
        while not self._over.wait(SILENT_S / 10):
            if time.monotonic() - self._said_at <= SILENT_S:
                continue
            if self.simulated is not None:
                self._say(self.simulated(), f"still simulating: {self.state.phase}")
            elif self.state.phase == "verify":  # a hidden drill shows none of its notes
                now_s = self.state.t + time.monotonic() - self._heard_at
                self.take({"t": now_s, "event": "note", "text": "still verifying the data"})

    def progress(self, what: str, done: int, total: int) -> None:
        with self._lock:
            self.state.deploy = f"{what} {done}/{total}"

    def ask(self, prompt: str, timeout_s: float) -> str | None:
        """Prompt the user; None without a terminal or on timeout."""
        if not (sys.stdin.isatty() and self.console.is_terminal):
            return None
        if self._live is None:
            return ask_terminal(self.console, prompt, timeout_s)
        self._live.stop()
        try:
            return ask_terminal(self.console, prompt, timeout_s)
        finally:
            self._start_live()

    def picture(self) -> RenderableType:
        with self._lock:
            state = self.state
            parts: list[RenderableType] = [self._phases(), self._zones(), self._faults(), *self._redundancy()]
            parts.append(Text("\n".join(state.last), style="dim", overflow="fold"))
        now = state.t if self.simulated is None else self.simulated()
        title = f"[bold]{escape(self.prepared.plan.title)}[/bold]  seed {self.prepared.seed}  {now:.0f}s"
        if self.prepared.playbook.is_hidden:
            title, parts = f"[bold]Drill[/bold]  {now:.0f}s", parts[1:]
        width = self.console.width - ECHO
        panel = Panel(Group(*parts), title=title, title_align="left", border_style="cyan", width=width)
        if len(self.page_url) <= width - BORDER:  # a part of it would be of no use
            panel.subtitle, panel.subtitle_align = Text(self.page_url), "left"
        return panel

    def _phases(self) -> Text:
        text = Text()
        for name in PHASES:
            now = name == self.state.phase and name not in self.state.done
            style = "bold reverse" if now else "green" if name in self.state.done else "dim"
            text.append(name, style=style)
            text.append("  ")
        if self.state.phase == "deploy" and self.state.deploy:
            text.append(self.state.deploy, style="cyan")
        return text

    def _zones(self) -> Table:
        table = Table.grid(padding=(0, 2))
        declared = {node.az for node in self.prepared.plan.nodes if node.az != node.name}
        for az, lines in sorted(self.state.zones.items()):
            last = lines[-1]
            p99 = last.get("p99_ms")
            table.add_row(
                Text(f"zone {az}" if az in declared else az),
                Text(spark([line["ok"] for line in lines]), style="green"),
                f"{last['ok']:>4} ok/s",
                Text(f"{last['unknown']:>3} unanswered", style="red" if last["unknown"] else "dim"),
                f"p99 {p99:.0f} ms" if p99 is not None else "",
            )
        return table

    def _faults(self) -> Table:
        table = Table.grid(padding=(0, 2))
        for no_wrap in (False, True, False):
            table.add_column(overflow="fold", no_wrap=no_wrap)
        for name, (state, targets, _) in self.state.faults.items():
            shown = ", ".join(targets[:4]) + (f" and {len(targets) - 4} more" if len(targets) > 4 else "")
            table.add_row(Text(f"⚡ {name}"), Text(state, style=STYLE.get(state, "yellow")), Text(shown, style="dim"))
        if self.state.alarms:
            table.add_row("alarms", Text(", ".join(self.state.alarms), style="bold red"), "")
        return table

    def _redundancy(self) -> list[Text]:
        event = self.state.redundancy
        if not event:
            return []
        return [Text(redundancy_text(event), style="green" if event["full"] else "red")]


def drill_line(event: RestartEvent | StepEvent | IncidentEvent | LobbyEvent | DeadlineEvent) -> str | None:
    if step := step_of(event):
        return step.clause
    if event["event"] == "deadline":
        return "the diagnosis stays open until the players have set their marks" if event["of"] == "diagnosis" else None
    if event["event"] == "incident":
        return ": ".join(filter(None, [INCIDENT.get(event["state"]), event.get("why")])) or None
    if event["event"] != "lobby":
        return None
    if event["state"] == "closed":
        return "the drill has begun"
    failing = [f"{route} ({error})" for route, error in event["left_out"].items()]
    return f"left out, since they fail even without a fault: {', '.join(failing)}" if failing else None


def redundancy_text(event: RedundancyEvent) -> str:
    """The status line for a ``redundancy`` event."""
    if event["below"]:
        return f"partitions with fewer than three copies: {event['below']} of {event['groups']}"
    text = "every partition has three copies"
    return text if event.get("whole", True) else f"{text}, but some lack a storage replica"


def page_line(name: str, url: str) -> Text:
    """The line that tells where a page is served. Print it with ``soft_wrap``, so that the URL can be copied."""
    return Text.assemble((f"{name}: ", "bold"), url)


def spark(values: list[int]) -> str:
    """Draw values as a sparkline, scaled to the highest value."""
    top = max(values, default=0)
    return "".join(BARS[round((len(BARS) - 1) * value / top)] if top else BARS[0] for value in values)


def ask_terminal(console: Console, prompt: str, timeout_s: float) -> str | None:
    """Prompt the user, and return the line typed; None on timeout."""
    console.print(f"[bold yellow]?[/bold yellow] {escape(prompt)} [dim](Enter to go on, n to stop the run)[/dim]")
    ready, _, _ = select.select([sys.stdin], [], [], timeout_s)
    return sys.stdin.readline() if ready else None


def quiet(event: Event) -> bool:
    """Whether plain output omits an event: a zone outage causes dozens of leader and node events."""
    return event["event"] == "leader" or (event["event"] == "node" and event.get("state") != "ended")
