"""``blackstart canaries --notify FILE``: sends alarms to the file's receivers, or with ``--test`` one test alarm."""

from __future__ import annotations

import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from typing import Annotated, Any

import typer
from rich.console import Console

from blackstart._shared.command_line.terminal import console
from blackstart._shared.masking.values import Secrets, masked
from canaries.monitor.canary_run import CanaryRun
from canaries.monitor.loop import calm_of
from canaries.notify.delivery import DeliveryResult, deliver
from canaries.notify.file import NotifyFile, Receiver
from canaries.notify.notices import Message, Notice
from canaries.notify.notifier import Deliver, Notifier
from canaries.notify.store import FILE, Store
from canaries.notify.wording import LISTED_MAX
from reports.rundir.vocabulary.alarms import DeliveryOutcome, ToldNotice

NotifyOption = Annotated[
    str | None, typer.Option("--notify", metavar="FILE", help="Alarm receivers; see 'blackstart schema notify'.")
]
SAID_MAX = 200
TEST_AGE_S = 600.0
"""Alertmanager passes an alert on at once if it is older than its route's ``group_wait``."""
TEST_OPEN_S = 2.0
"""How long a test's incident stays open, so that it is passed on."""
WORDS = {
    "told": "was notified",
    "failing": "could not be notified; retrying",
    "given-up": "will not be notified",
    "left": "was not notified",
}


def try_receivers(file: NotifyFile, secrets: Secrets) -> list[dict[str, Any]]:
    """Send one test alarm to each receiver, and return their responses."""
    notice = Notice(alarm="blackstart-test", state="test", watched="a test", since_s=time.time())
    with ThreadPoolExecutor(len(file.receivers)) as pool:
        answers = list(pool.map(partial(_try_receiver, notice), file.receivers))
    rows: list[dict[str, Any]] = []
    for receiver, answer in zip(file.receivers, answers, strict=True):
        said = " ".join(masked(answer.said, secrets).split())[:SAID_MAX]
        rows.append({"name": receiver.name, "ok": answer.ok, "answer": answer.why, "said": said})
    return rows


def _try_receiver(notice: Notice, receiver: Receiver) -> DeliveryResult:
    """Send a test alarm, and resolve it where it opens an incident."""
    if receiver.alertmanager is not None:
        notice = replace(notice, since_s=notice.since_s - TEST_AGE_S)
    opened = deliver(receiver, Message((notice,), keys=(notice.id,)))
    if receiver.alertmanager is None and not receiver.is_pagerduty:
        return opened
    if opened.ok:
        time.sleep(TEST_OPEN_S)
    # Also after a failure, since a message that got no answer may have arrived.
    resolved = deliver(receiver, Message((replace(notice, cleared_s=time.time()),), "over", (notice.id,)))
    if opened.ok and not resolved.ok:
        return resolved._replace(why=f"took the test alarm, but not its end, so resolve it by hand: it {resolved.why}")
    return opened


def warn(text: str) -> None:
    console().print(text, style="yellow", markup=False, highlight=False, soft_wrap=True)


def notifier_of(
    file: NotifyFile | None, canary_run: CanaryRun, place: str, deliver: Deliver, terminal: Console
) -> Notifier | None:
    """The notifier of a run, with the state of earlier canaries. It sends nothing before its start."""
    if file is None:
        return None
    store = Store(canary_run.run.canaries / FILE, warn, canary_run.host)
    notifier = Notifier(
        file,
        canary_run.watched.label,
        partial(report, terminal, canary_run),
        store=store,
        place=place,
        calm_s=calm_of(canary_run),
        host=canary_run.host,
        deliver=deliver,
    )
    for event in notifier.resume(canary_run.remembered("fault", "alarm", "notify")):
        canary_run.restore(event)
    canary_run.listener, canary_run.receivers = notifier, file
    return notifier


def report(
    terminal: Console,
    canary_run: CanaryRun,
    receiver: str,
    result: DeliveryOutcome,
    notices: Sequence[Notice],
    why: str,
) -> None:
    """Record and print the delivery result of notifications."""
    told = [ToldNotice(id=one.id, alarm=one.alarm, state=one.state, incident=one.incident) for one in notices]
    if result != "told":
        del told[LISTED_MAX:]  # a long backlog would push everything else out of the event log
    for notice in notices:
        if (result, notice.state) == ("told", "fired"):
            canary_run.note_receipt(notice.alarm, receiver)
    canary_run.emit("notify", receiver=receiver, result=result, notices=told, why=why)
    style = "dim" if result == "told" else "yellow"
    line = f"{time.strftime('%H:%M:%S')} {sentence(receiver, result, notices, why)}"
    terminal.print(line, style=style, markup=False, highlight=False, soft_wrap=True)


def sentence(receiver: str, result: DeliveryOutcome, notices: Sequence[Notice], why: str) -> str:
    what = ", ".join(f"{notice.alarm} {notice.state}" for notice in notices[:LISTED_MAX]) or "no new alarm"
    if len(notices) > LISTED_MAX:
        what += f" and {len(notices) - LISTED_MAX:,} more"
    return f"{receiver} {WORDS[result]}: {what} ({why})"
