"""``blackstart run --notify FILE``: tells the file's receivers of a game day; ``--silence`` mutes expected alarms."""

from __future__ import annotations

import secrets
import time
from collections.abc import Sequence
from contextlib import closing
from typing import Final

from rich.console import Console

from blackstart.errors import InputError
from canaries.alarms.rounds import FAILED, HARM, trouble_of
from canaries.commands.notify import sentence
from canaries.incidents.events import GameDayIncidents, incident_id
from canaries.model.practice import Round
from canaries.notify.file import load
from canaries.notify.notices import Notice, Present
from canaries.notify.notifier import Notifier
from canaries.notify.outbox import STANDS_S
from canaries.notify.silences import NotSilenced, Silence, silence
from chaos.planning.prepare import Prepared
from reports.judges.alerts.selector import is_of_canaries
from reports.judges.drill import secrecy
from reports.rundir import Event
from reports.rundir.events import unchecked
from reports.rundir.vocabulary.alarms import AlarmEvent, DeliveryOutcome

AROUND_S: Final = 360.0
"""Time allowed beyond ``safety.max-duration`` to deploy and verify."""


class Receivers:
    """Context manager that sends a game day's notifications to the receivers of a notify file, once it is entered."""

    def __init__(self, name: str, prepared: Prepared, out: Console, *, silenced: bool) -> None:
        file, _ = load(name)
        self._alertmanagers = [it for it in file.receivers if it.alertmanager is not None] if silenced else []
        if silenced and not self._alertmanagers:
            raise InputError(f"--silence needs an Alertmanager, and {name} names none")
        self._unsilenced = [it.name for it in file.receivers if silenced and (it.webhook or it.command or it.apprise)]
        self._prepared = prepared
        self._out = out
        self._watched = f"game day {secrets.token_hex(3)}"
        self._name = secrecy.NAME if prepared.playbook.is_hidden else prepared.name
        self._notifier = Notifier(file, self._watched, self._report, game_day=self._name)
        for text in file.warnings():
            self._say(f"warning: {text}")
        self._incidents = GameDayIncidents(self._watched)
        self._silences: list[Silence] = []
        self._behind: set[str] = set()
        """Receivers that may have missed an alarm's clearing."""

    def __enter__(self) -> Receivers:
        try:
            self._silence()
        except NotSilenced as error:
            self._end_silences()
            raise InputError(
                f"the expected alarms cannot be silenced: {error}",
                hint="Nothing was started. 'blackstart canaries --notify FILE --test' tries all receivers.",
            ) from None
        self._notifier.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._notifier.close()
        self._end_silences()

    def hear(self, event: Event) -> None:
        """Pass an event of the run to the notifier, with this machine's time: an embedded cluster's clock may lag."""
        self._notifier.hear(self._incidents.grouped(unchecked({**event, "wall": time.time()})))
        self._notifier.follow(Present())

    def _silence(self) -> None:
        playbook = self._prepared.playbook
        seconds = playbook.safety.max_duration + AROUND_S + STANDS_S
        alarms = [promise.name for promise in playbook.expect.alarms if is_of_canaries(promise.name)]
        for receiver in self._alertmanagers:
            for alarm in alarms:
                self._silences.append(silence(receiver, alarm, self._watched, self._name, seconds))
            which = f"{', '.join(alarms)} of {self._watched}, for {seconds / 60:.0f} minutes at most"
            self._say(f"{receiver.name} silences {which if alarms else 'nothing: the playbook expects no alarm'}")
        if self._unsilenced:
            self._say(f"not silenced, and notified of every alarm: {', '.join(self._unsilenced)}")

    def _end_silences(self) -> None:
        for it in self._silences:
            if it.receiver.name in self._behind or not it.end().ok:
                self._say(f"the silence {it.id} stays at {it.receiver.name} until it expires")

    def _report(self, receiver: str, result: DeliveryOutcome, notices: Sequence[Notice], why: str) -> None:
        if result in ("left", "given-up"):
            self._behind.add(receiver)
        self._say(sentence(receiver, result, notices, why))

    def _say(self, text: str) -> None:
        self._out.print(text, markup=False, highlight=False, soft_wrap=True)


def tell_of_round(name: str, ended: Round, out: Console) -> None:
    """Tell the receivers of a notify file if a round has not passed. That is no practice, and no all-clear follows."""
    if not ended.problem:
        return

    def report(receiver: str, result: DeliveryOutcome, notices: Sequence[Notice], why: str) -> None:
        out.print(sentence(receiver, result, notices, why), markup=False, highlight=False, soft_wrap=True)

    watched, now = f"game day {ended.schedule}", time.time()
    alarm = HARM if ended.harm else FAILED
    event: AlarmEvent = {
        "event": "alarm",
        "name": alarm + ended.schedule,
        "state": "fired",
        "wall": now,
        "severity": "critical" if ended.harm else "warning",
    }
    event |= {"why": trouble_of(ended), "incident": incident_id(watched, alarm, now), "subject": watched}
    event |= {"kind": "data" if ended.harm else "job", "level": ["critical"] if ended.harm else []}
    file, _ = load(name)
    receivers = [receiver.model_copy(update={"heartbeat": 0.0}) for receiver in file.receivers]  # their end would page
    with closing(Notifier(file.model_copy(update={"receivers": receivers}), watched, report)) as notifier:
        notifier.start()
        notifier.hear(event)
        notifier.follow(Present())
