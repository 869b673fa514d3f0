"""Calls to an agent on another host (:mod:`chaos.machines.agent.targetops.agent`), over any connection."""

from __future__ import annotations

import contextlib
import itertools
import json
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from typing import Any, ClassVar, Generic, TypeVar

from chaos.machines.agent.host import ANSWER_TIMEOUT_S, HostError
from chaos.machines.errors import RuntimeFailed


class AgentSession(ABC):
    """The base class of connections to the privileged agent on another host.

    Any number of threads may wait for answers at once.
    """

    lost: ClassVar[tuple[type[Exception], ...]] = (OSError,)
    """What the connection raises when it fails."""
    address: str

    def __init__(self) -> None:
        self.ended = False
        self._numbers = itertools.count(1)
        self._sending = threading.Lock()
        self._waiting: dict[bytes, Future[Any]] = {}

    @abstractmethod
    def _send(self, line: bytes) -> None: ...

    @abstractmethod
    def _lines(self) -> Iterator[bytes]: ...

    def close(self) -> None:
        self.ended = True

    def _listen(self) -> None:
        with contextlib.suppress(ValueError, *self.lost):
            for line in self._lines():
                number, mark, rest = line.partition(b' {"')
                if mark and (waiting := self._waiting.get(number)) is not None:  # else it is login shell output
                    waiting.set_result(json.loads(mark + rest))
                    del self._waiting[number]
        self.close()
        with self._sending:
            for waiting in self._waiting.values():
                waiting.set_exception(ConnectionError("the connection ended"))

    def call(self, operation: str, /, **args: Any) -> Any:
        try:
            answer = self._ask(operation, args).result(ANSWER_TIMEOUT_S + args.get("timeout_s", 0.0))
        except self.lost as error:
            self.close()
            raise HostError(operation, f"{self.address}: {str(error) or 'no answer'}") from None
        if "error" in answer:
            raise HostError(operation, answer["error"])
        return answer["ok"]

    def _ask(self, operation: str, args: dict[str, Any]) -> Future[Any]:
        answer: Future[Any] = Future()
        with self._sending:
            if self.ended:
                raise ConnectionError("the connection ended")
            number = b"%d" % next(self._numbers)
            self._waiting[number] = answer
            self._send(b"%s %s\n" % (number, json.dumps({"op": operation, "args": args}).encode()))
        return answer


SessionT = TypeVar("SessionT", bound=AgentSession)


class AgentHost(Generic[SessionT]):
    """Runs operations on another host. Connects on first use, and again after a disconnect."""

    def __init__(self, connect: Callable[[], SessionT]) -> None:
        self._connect = connect
        self._session: SessionT | None = None
        self._connecting = threading.Lock()
        self._pinned = False

    @contextlib.contextmanager
    def pinned(self) -> Iterator[None]:
        """Keep to the current session while the context is open: a lost connection is not reopened."""
        self.session()
        self._pinned = True
        try:
            yield
        finally:
            self._pinned = False

    def session(self) -> SessionT:
        """Return the session, connecting or reconnecting if needed. Raises :class:`RuntimeFailed`."""
        with self._connecting:
            if self._session is None or (self._session.ended and not self._pinned):
                self._session = self._connect()
            return self._session

    def call(self, operation: str, /, **args: Any) -> Any:
        try:
            session = self.session()
        except RuntimeFailed as error:
            raise HostError(operation, str(error)) from None
        return session.call(operation, **args)

    def close(self) -> None:
        if self._session is not None:
            self._session.close()
