"""The process that plays journeys:
``python -m loadgen.journey.driver proof [SOURCE...] | load | sweep PATIENCE``.

The orders have the journeys, and the environment has their secrets.
"""

from __future__ import annotations

import itertools
import json
import os
import sys
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import closing, contextmanager, nullcontext, suppress
from functools import partial
from pathlib import Path

import msgspec

from blackstart._shared import timekeeping
from loadgen import urls
from loadgen.arrivals import Arrivals, arrival_times
from loadgen.driver import PATIENCE_S, SWEPT
from loadgen.journey.client import AnswerLog, JourneyClient, terms_of
from loadgen.journey.file import Journey, JourneyFile
from loadgen.journey.proof import Proof, Unproven, send_setup
from loadgen.journey.read_back import ReadBack, Stalls
from loadgen.journey.session import Listener, SharedLogin
from loadgen.journey.site import Failed
from loadgen.journey.templates import Value
from loadgen.journey.transport import SOCKETS, Transport
from loadgen.journey.updates import Updater
from loadgen.journey.usual_answer import UsualAnswer
from loadgen.journey.verification import NotRestarted, Verification
from loadgen.journey.visitor import ValueLog, Visitor
from loadgen.loop import Lane, Loop, Step, stop_on_sigterm
from loadgen.recorder import ORDERS_VARIABLE, OUTSIDE, Orders, Recorder, read_orders
from loadgen.workloads.journey import Terms, Written
from reports.rundir.clock import boot_ns, wait_out_error
from reports.rundir.history import SWEEP, SWEEP_PAST_CACHES

SECRETS_VARIABLE = "BLACKSTART_JOURNEY_SECRETS"
PROVED, PROGRESS, WRITES = "proof.jsonl", "progress.jsonl", "final-reads.json"
"""Files beside the orders. The first two go to the controller, and the last comes from it."""
RESTART_WANTED, RESTARTED = "restart-wanted.jsonl", "restarted.txt"
"""The driver's request to restart callers and caches, and the controller's answer: why it has not, or nothing."""
POLL_S = 0.05
SIGNED_IN_AHEAD = 2


class Secrets(msgspec.Struct):
    """The values that a driver needs, but no file of the run may hold."""

    variables: dict[str, str] = {}
    captured: dict[str, dict[str, Value]] = {}
    """By source, what its setup has captured."""
    usual: dict[str, UsualAnswer] = {}
    """By source, the successful answers of its proof."""


class Proved(msgspec.Struct):
    """The result of setting up and trying the journeys: captured values, usual answers, and what has failed."""

    captured: dict[str, dict[str, Value]] = {}
    usual: dict[str, UsualAnswer] = {}
    setup_failures: list[str] = []
    problem: str = ""
    request_error: str = ""
    """That of the request behind the problem, if one has failed."""


def value_log_of(orders: Orders, writer: str) -> ValueLog:
    return ValueLog(Path(orders.run, "history", f"{orders.name(writer)}.log"))


def sweep(path: Path, new_visitor: Callable[[ValueLog], Visitor], patience_s: float, writer: str = SWEEP) -> None:
    """Do the final reads of all writes of a run, and leave their number for the controller."""
    wait_out_error()
    orders = read_orders(path)
    writes = msgspec.json.decode(path.with_name(WRITES).read_bytes(), type=list[Written])

    def say(text: str) -> None:
        with path.with_name(PROGRESS).open("a") as file:
            print(json.dumps(text), file=file)

    verification = Verification(
        lambda _, value_log: new_visitor(value_log), orders.settle_s, patience_s, say, orders.may_repeat_work
    )
    with closing(value_log_of(orders, writer)) as value_log:
        if orders.restarts_callers:
            with closing(value_log_of(orders, SWEEP_PAST_CACHES)) as second:
                results = verification.read_past_caches(writes, value_log, second, partial(await_restart, path))
        else:
            results = verification.read(writes, value_log)
    keys = answered = 0
    for reads in results:
        reads.clean_up()
        keys += len(reads.acknowledged)
        answered += sum(reads.sightings[written.value] is not None for written in reads.acknowledged)
    path.with_name(SWEPT).write_text(json.dumps({"keys": keys, "answered": answered}))


def await_restart(path: Path) -> None:
    """Have the controller restart callers and caches. Raises :class:`NotRestarted`."""
    answer = path.with_name(RESTARTED)
    with path.with_name(RESTART_WANTED).open("a") as request:
        request.write("{}\n")  # only a file that grows reaches the controller from another machine
    while not answer.exists():
        timekeeping.sleep(POLL_S)
    why_not = answer.read_text(encoding="utf-8")
    answer.unlink()
    if why_not:
        raise NotRestarted(why_not)


class JourneyDriver:
    """Sets up and tries the journeys of a run, and plays them as load."""

    def __init__(self, path: Path, secrets: Secrets, transport: Transport = SOCKETS) -> None:
        self.orders = read_orders(path)
        self.stopping = timekeeping.event()
        self.path = path
        self._secrets = secrets
        self._transport = transport
        self._site = transport.site(partial(read_orders, path))
        self._idle: list[JourneyClient] = []
        """The last one used goes first, so that no more of them log in than are busy at once."""
        self._logins = {
            source: SharedLogin(is_the_only_one=self._has_one_session(source)) for source in self.orders.journeys
        }
        self._stalls = Stalls()
        self._files = {}
        for source, document in self.orders.journeys.items():
            journey = Journey.model_validate(document)
            # Drivers in several zones would replace each other's values, or end each other's sessions.
            needs_one_driver = journey.is_update or self._has_one_session(source)
            if self.orders.is_first_zone or not needs_one_driver:
                self._files[source] = JourneyFile(journey, secrets.variables)

    def _has_one_session(self, source: str) -> bool:
        return source in self._secrets.usual and self._secrets.usual[source].has_one_session

    def visitor(self, value_log: ValueLog, requests: Recorder | None = None) -> Visitor:
        return Visitor(self._client(), value_log, requests)

    def _client(self, listener: Listener = lambda *_: None) -> JourneyClient:
        secrets = self._secrets
        return JourneyClient(self._files, self._site, secrets.captured, listener, self._logins, secrets.usual)

    def prove(self, again: Collection[str] = ()) -> Proved:
        """Set up and try all journeys, or some ``again``."""
        proved = Proved(self._secrets.captured, self._secrets.usual)
        proofs = []
        with closing(value_log_of(self.orders, "proof-again" if again else "proof")) as value_log:
            for source in again or self._files:
                file = self._files[source]
                try:
                    proved.captured[source], failures = send_setup(file, self._site)
                    proved.setup_failures += failures
                    answers = AnswerLog(file.journey)
                    client = self._client(answers.hear)
                    proofs.append(Proof(Visitor(client, value_log), source, file))
                    proofs[-1].run()
                    proved.usual[source] = answers.usual(has_one_session=client.has_one_session(source))
                    self._logins[source].is_the_only_one = self._has_one_session(source)
                except Unproven as why:
                    proved.problem = f"the journey {source} does not prove itself: {why}"
                    proved.request_error = why.request_error
                    break
            if proved.problem:  # there will be no final reads to delete them
                for proof in proofs:
                    proof.clean_up()
        return proved

    def load(self) -> None:
        """Write until :attr:`stopping` is set. Each journey and each URL gets an equal share of the rate."""
        orders = self.orders
        share = orders.rate / (len(orders.journeys) + len(orders.urls) + len(orders.signed_in))
        read_back = ReadBack(orders.unread_share, orders.seed)
        # Hashing a password takes long, and would spoil the latency of the first seconds.
        self._idle = [self._client() for _ in range(min(SIGNED_IN_AHEAD, orders.users))]
        for client in self._idle:
            client.sign_in()
        with (
            closing(Recorder(orders, "requests", read_back.backlogs.by_route)) as requests,
            closing(value_log_of(orders, "journeys")) as value_log,
            read_back.serving(partial(self.visitor, value_log, requests)),
        ):

            def lane_of(source: str) -> Lane:
                times = arrival_times(orders.load_curve(share), f"{orders.seed}/{orders.zone}/{source}")
                terms = terms_of(source, self._files[source])
                if terms.updates:
                    # Its one writer has to wait during an outage, which is no shortfall of the load.
                    update = partial(_update, Updater(self.visitor(value_log, requests), terms, orders.settle_s))
                    return Lane(Arrivals(times, PATIENCE_S), lambda: nullcontext(update), 1, 1)
                step = partial(self._step, terms, value_log, requests, read_back)
                on_skip = partial(requests.skip, OUTSIDE.az)
                return Lane(Arrivals(times, PATIENCE_S), lambda: nullcontext(step), 1, orders.users, on_skip)

            lanes = [lane_of(source) for source in self._files]
            if (read_rate := share * (1 - orders.unread_share)) > 0:
                lanes += [
                    self._lane_of_earlier_writes(source, requests, read_back, read_rate) for source in self._files
                ]
            if orders.signed_in and next(iter(orders.journeys)) in self._files:
                lanes.append(self._signed_in_lane(value_log, requests, share * len(orders.signed_in)))
            if orders.urls:
                lanes.append(urls.lane_of(self.path, requests, share * len(orders.urls), self._transport.reply_to))
            Loop(lanes, requests.began_s, self.stopping).run(requests.flush)

    def _step(
        self, terms: Terms, value_log: ValueLog, requests: Recorder, read_back: ReadBack, due_s: float, skipped: int
    ) -> None:
        try:
            client = self._idle.pop()
        except IndexError:
            client = self._client()
        visitor = Visitor(client, value_log, requests)
        with suppress(Failed):
            with self._stalls.writing(terms.source):
                written = visitor.write(terms, min(boot_ns(), round(due_s * 1e9)))
            read_back.backlogs.add(written)
            if not self.stopping.is_set() and read_back.chooses(written):
                read_back.read(visitor, written)
            else:
                read_back.watch(written)
        self._idle.append(client)

    def _lane_of_earlier_writes(self, source: str, requests: Recorder, read_back: ReadBack, rate: float) -> Lane:
        """The reads of a journey while its writes stall. They show whether its read works, and judge no data."""

        @contextmanager
        def user() -> Iterator[Step]:
            visitor = self.visitor(ValueLog(None), requests)

            def read(due_s: float, skipped: int) -> None:
                if self._stalls.is_stalled(source) and (witness := read_back.witness_of(source)) is not None:
                    with suppress(Failed):
                        visitor.look("read", witness, witness.value)

            yield read

        orders = self.orders
        times = arrival_times(orders.load_curve(rate), f"{orders.seed}/{orders.zone}/{source}/earlier")
        return Lane(Arrivals(times, PATIENCE_S), user, 1, orders.users)

    def _signed_in_lane(self, value_log: ValueLog, requests: Recorder, rate: float) -> Lane:
        """The requests for the pages that need the session of the first journey."""
        source = next(iter(self.orders.journeys))
        pages = itertools.cycle(list(urls.routes_of(self.orders.signed_in).items()))

        @contextmanager
        def user() -> Iterator[Step]:
            client = self._client()  # it only reads, and so needs no login of its own
            visitor = Visitor(client, value_log, requests)

            def request(due_s: float, skipped: int) -> None:
                route, path = next(pages)
                with suppress(Failed), visitor.as_load(route):
                    client.get(source, path)

            yield request

        return urls.unskipping_lane(self.orders, rate, user)


def _update(updater: Updater, due_s: float, skipped: int) -> None:
    with suppress(Failed):
        updater.step()


def driver_for(variables: Mapping[str, str], transport: Transport = SOCKETS) -> JourneyDriver:
    """The driver that the variables of a process describe."""
    secrets = msgspec.json.decode(variables[SECRETS_VARIABLE], type=Secrets)
    return JourneyDriver(Path(variables[ORDERS_VARIABLE]), secrets, transport)


def work(driver: JourneyDriver, mode: str, *arguments: str) -> None:
    """Do what a command line says."""
    path = driver.path
    if mode == "proof":
        proved = msgspec.json.encode(driver.prove(arguments))
        with open(path.with_name(PROVED), "wb", opener=partial(os.open, mode=0o600)) as file:
            file.write(proved)
    elif mode == SWEEP:
        sweep(path, driver.visitor, float(arguments[0]))
    else:
        driver.load()


def main(mode: str, *arguments: str) -> None:
    driver = driver_for(os.environ)
    if mode == "load":
        stop_on_sigterm(driver.stopping)
    work(driver, mode, *arguments)


if __name__ == "__main__":
    main(*sys.argv[1:])
