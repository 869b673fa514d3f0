"""``blackstart canaries --notify FILE``: sends alarms to the file's receivers, or with ``--test`` one test alarm."""

from __future__ import annotations

import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from typing import Annotated, Any

import typer

from canaries.monitor.canary_run import CanaryRun
from canaries.notify.bodies import LISTED_MAX
from canaries.notify.delivery import DeliveryResult, deliver
from canaries.notify.episodes import Notice
from canaries.notify.file import NotifyFile, Receiver, Secrets
from canaries.notify.notifier import Notifier, Result
from canaries.notify.store import FILE, Store
from chaos.commands.terminal import console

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
        said = " ".join(secrets.mask(answer.said).split())[:SAID_MAX]
        rows.append({"name": receiver.name, "ok": answer.ok, "answer": answer.why, "said": said})
    return rows


def _try_receiver(notice: Notice, receiver: Receiver) -> DeliveryResult:
    """Send a test alarm, and resolve it where it opens an incident."""
    if receiver.alertmanager is not None:
        notice = replace(notice, since_s=notice.since_s - TEST_AGE_S)
    elif receiver.is_pagerduty:
        notice = replace(notice, incident=notice.id)
    else:
        return deliver(receiver, [notice])
    opened = deliver(receiver, [notice])
    if opened.ok:
        time.sleep(TEST_OPEN_S)
    # Also after a failure, since a message that got no answer may have arrived.
    resolved = deliver(receiver, [replace(notice, cleared_s=time.time())])
    if opened.ok and not resolved.ok:
        return resolved._replace(why=f"took the test alarm, but not its end, so resolve it by hand: it {resolved.why}")
    return opened


def warn(text: str) -> None:
    console().print(text, style="yellow", markup=False, highlight=False, soft_wrap=True)


def tell_receivers(
    file: NotifyFile | None, canary_run: CanaryRun, look_back_s: float, place: str = ""
) -> Notifier | None:
    """Notify the receivers of this run's alarms until it ends, resuming from any earlier run's state."""
    if file is None:
        return None
    if not any(receiver.heartbeat_s for receiver in file.receivers):
        warn("no receiver gets a heartbeat, so a canary crash would go unnoticed: give one 'heartbeat: 1m'")
    store = Store(canary_run.run.canaries / FILE, warn)
    notifier = Notifier(
        file, canary_run.watched.label, look_back_s, partial(report, canary_run), store=store, place=place
    )
    for event in notifier.resume(canary_run.remembered("fault", "alarm", "notify")):
        canary_run.restore_clearing(event)
    canary_run.firing.update(notifier.firing)
    canary_run.listener, canary_run.receivers = notifier, file
    notifier.start()
    return notifier


def report(canary_run: CanaryRun, receiver: str, result: Result, notices: Sequence[Notice], why: str) -> None:
    """Record and print the delivery result of notifications."""
    told = [{"id": notice.id, "alarm": notice.alarm, "state": notice.state} for notice in notices]
    if result != "told":
        del told[LISTED_MAX:]  # a long backlog would push everything else out of the event log
    canary_run.emit("notify", receiver=receiver, result=result, notices=told, why=why)
    style = "dim" if result == "told" else "yellow"
    line = f"{time.strftime('%H:%M:%S')} {sentence(receiver, result, notices, why)}"
    console().print(line, style=style, markup=False, highlight=False, soft_wrap=True)


def sentence(receiver: str, result: Result, notices: Sequence[Notice], why: str) -> str:
    what = ", ".join(f"{notice.alarm} {notice.state}" for notice in notices[:LISTED_MAX]) or "heartbeat"
    if len(notices) > LISTED_MAX:
        what += f" and {len(notices) - LISTED_MAX:,} more"
    return f"{receiver} {WORDS[result]}: {what} ({why})"
