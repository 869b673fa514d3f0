"""Remote procedure calls between nodes, on top of the unreliable :meth:`World.send`.

A call is answered, refused or timed out; a timed-out call may still have been carried out. The envelope is a msgpack
array ``[kind, id, name, body]``: for requests and notices ``name`` is the method, for answers it is an error code or
empty. Handlers are plain callables that answer through a :class:`Responder`, so that the hot path creates no task.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable
from typing import Any, Generic, TypeVar

import msgspec

from cluster.world import World

REQUEST, ANSWER, NOTICE = 0, 1, 2

MALFORMED = (msgspec.MsgspecError, UnicodeDecodeError)
"""What decoding bytes of a peer may raise: msgspec lets a string that is no UTF-8 through as Python's own error."""

_envelope = msgspec.msgpack.Decoder(tuple[int, int, str, msgspec.Raw])
_encode = msgspec.msgpack.Encoder().encode
_plain = msgspec.msgpack.Decoder()


P = TypeVar("P")
R = TypeVar("R")


class Method(str, Generic[P, R]):
    """The static type of a call's name, with its parameters and its result (:mod:`cluster.node.calls`)."""


class RpcError(Exception):
    """The peer refused. ``code`` is a word the caller can act on, ``detail`` whatever goes with it."""

    def __init__(self, code: str, detail: Any = None) -> None:
        super().__init__(f"{code}: {detail}" if detail is not None else code)
        self.code = code
        self.detail = detail


class RpcTimeout(RpcError):
    """No answer in time: the call may or may not have been carried out."""

    def __init__(self, peer: str, method: str) -> None:
        super().__init__(TIMEOUT, f"{method} at {peer}")


class Responder(msgspec.Struct, eq=False):
    """Sends the reply to one RPC, once. Later replies are dropped, as are replies to notifications. A struct, since
    constructing one needs no Python call."""

    _rpc: Rpc
    _sender: str
    _id: int
    """Of the request; 0 once it is answered, and for a notice."""

    def reply(self, result: Any = None) -> None:
        call_id, self._id = self._id, 0
        if call_id:
            self._rpc.world.send(self._sender, _encode((ANSWER, call_id, "", result)))

    def refuse(self, code: str, detail: Any = None) -> None:
        call_id, self._id = self._id, 0
        if call_id:
            self._rpc.world.send(self._sender, _encode((ANSWER, call_id, code, detail)))


Handler = Callable[[str, P, Responder], None]
"""``handler(sender, params, responder)``."""

Answered = Callable[[str, Any], None]
"""``answered(code, result)``: an empty code and the result, or why there is none and its detail."""

TIMEOUT = "timeout"

SENDERS_MAX = 1024
HELD_MAX = 1024
"""Calls that wait for the end of a node's recovery. Further ones are dropped, as the network might."""
TAKEN_MAX = 2048
"""At least so many of a sender's last requests are remembered, so that a doubled message is noticed."""


class Rpc:
    """A node's RPC endpoint, for both outgoing and incoming calls."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.malformed = 0
        """Messages that could not be decoded, ever; garbage costs a peer nothing but this count."""
        self._methods: dict[str, tuple[Handler[Any], msgspec.msgpack.Decoder[Any]]] = {}
        self._repeated: dict[str, dict[str, tuple[msgspec.Raw, Any]]] = {}
        """By method and sender: what was said last, as it came and decoded."""
        self._silent = False
        self._held: list[tuple[str, bytes]] | None = None
        """The senders and messages that wait for :meth:`release`; None while calls are served."""
        self._never_held = ""
        self._waiting: dict[int, tuple[Answered, msgspec.msgpack.Decoder[Any]]] = {}
        # By length of the timeout, of which there are few: so each queue is in the order in which its calls expire, and
        # one timer serves it. Calls that were answered stay until they come to the front.
        self._expiring: dict[float, deque[tuple[float, int, str, str]]] = {}
        # Ids start at a random point so that an answer meant for an earlier life of this node matches nothing.
        self._next_id = world.rng.getrandbits(40) + 1
        self._nobody = Responder(self, "", 0)
        """Waits for the answer to a notice."""
        self._taken: dict[str, tuple[set[int], set[int]]] = {}
        """By sender: requests that were taken lately, the newest in the first set; only asked, never gone through."""
        world.on_message(self._on_message)

    def register(self, name: Method[P, Any], method: Handler[P], params: Any = Any, *, repeated: bool = False) -> None:
        """Register the handler of RPC ``name``. A call whose params do not decode as the given type is dropped.

        ``repeated``: senders mostly say what they said before. Then the very object that was decoded then is handed
        over again, which ``method`` must leave as it is, and can tell by ``is``."""
        decoder = _plain if params is Any else msgspec.msgpack.Decoder(params)
        self._methods[name] = (method, decoder)
        if repeated:
            self._repeated[name] = {}

    def register_async(self, name: Method[P, R], function: Callable[[str, P], Awaitable[R]], params: Any = Any) -> None:
        """Serve ``name`` with a coroutine function; an :class:`RpcError` it raises becomes the refusal."""

        async def run(sender: str, arguments: Any, responder: Responder) -> None:
            try:
                responder.reply(await function(sender, arguments))
            except RpcError as error:
                responder.refuse(error.code, error.detail)

        def method(sender: str, arguments: Any, responder: Responder) -> None:
            self.world.spawn(run(sender, arguments, responder), f"rpc-{name}")

        self.register(name, method, params)

    def only(self, name: str) -> None:
        """From now on serve this method and leave everything else without an answer, as a node does that is off."""
        self._methods = {name: self._methods[name]}
        self._silent = True

    def hold_all_but(self, name: str) -> None:
        """Keep the calls of all other methods from their handlers until :meth:`release`."""
        self._held, self._never_held = [], name

    def release(self) -> None:
        """Serve the calls that were held, in their order, and all later ones."""
        held, self._held = self._held, None
        for sender, payload in held or ():
            self._on_message(sender, payload)

    def notify(self, peer: str, method: Method[P, Any], params: P | msgspec.Raw) -> None:
        """Send without expecting an answer."""
        self.world.send(peer, _encode((NOTICE, 0, method, params)))

    def new_id(self) -> int:
        """Return a new id for peers to refer to, distinct from the ids of this node's earlier incarnations."""
        self._next_id += 1
        return self._next_id

    def ask(
        self,
        peer: str,
        method: Method[P, Any],
        params: P,
        timeout_s: float,
        answered: Answered,
        decoder: msgspec.msgpack.Decoder[Any] = _plain,
    ) -> None:
        """Send a request; ``answered`` is called once, later. ``timeout_s`` should be a constant of the caller's."""
        self._next_id = call_id = self._next_id + 1
        self._waiting[call_id] = (answered, decoder)
        due = self.world.now() + timeout_s
        queue = self._expiring.get(timeout_s)
        if queue is None:
            queue = self._expiring[timeout_s] = deque()
            self.world.call_at(due, lambda: self._expire(timeout_s))
        queue.append((due, call_id, peer, method))
        self.world.send(peer, _encode((REQUEST, call_id, method, params)))

    def start(
        self,
        peer: str,
        method: Method[P, Any],
        params: P,
        timeout_s: float,
        decoder: msgspec.msgpack.Decoder[Any] = _plain,
    ) -> asyncio.Future[Any]:
        """Send a request; the future yields the result or raises :class:`RpcError`."""
        future: asyncio.Future[Any] = asyncio.get_running_loop().create_future()

        def answered(code: str, result: Any) -> None:
            if future.done():
                return
            if not code:
                future.set_result(result)
            else:
                future.set_exception(RpcTimeout(peer, method) if code == TIMEOUT else RpcError(code, result))

        self.ask(peer, method, params, timeout_s, answered, decoder)
        return future

    async def call(self, peer: str, method: Method[P, R], params: P, timeout_s: float = 1.0) -> R:
        """Send a request and wait for its answer."""
        result: R = await self.start(peer, method, params, timeout_s)
        return result

    def _expire(self, timeout_s: float) -> None:
        """Time out the overdue calls that have this timeout, and set a timer for the next unanswered one."""
        queue, waiting, now = self._expiring[timeout_s], self._waiting, self.world.now()
        while queue:
            due, call_id, peer, method = queue[0]
            if call_id in waiting:
                if due > now:
                    self.world.call_at(due, lambda: self._expire(timeout_s))
                    return
                answered, _ = waiting.pop(call_id)
                queue.popleft()
                answered(TIMEOUT, f"{method} at {peer}")
            else:
                queue.popleft()
        del self._expiring[timeout_s]

    def _on_message(self, sender: str, payload: bytes) -> None:
        try:
            kind, call_id, name, body = _envelope.decode(payload)
            if kind == ANSWER:
                self._answered(call_id, name, body)
                return
            entry = self._methods.get(name)
            responder = Responder(self, sender, call_id) if kind == REQUEST else self._nobody
            if entry is None and self._silent:
                return
            if entry is None:
                responder.refuse("no-method", name)
                return
            if self._held is not None and name != self._never_held:
                if len(self._held) < HELD_MAX:
                    self._held.append((sender, payload))
                return
            if kind == REQUEST and not self._is_new(sender, call_id):
                return
            said = self._repeated.get(name)
            params = entry[1].decode(body) if said is None else self._decode_once(said, sender, body, entry[1])
        except MALFORMED:
            self.malformed += 1
            return
        entry[0](sender, params, responder)

    def _decode_once(
        self,
        said: dict[str, tuple[msgspec.Raw, Any]],
        sender: str,
        body: msgspec.Raw,
        decoder: msgspec.msgpack.Decoder[Any],
    ) -> Any:
        before = said.get(sender)
        if before is not None and before[0] == body:
            return before[1]
        params = decoder.decode(body)
        if before is None and len(said) >= SENDERS_MAX:
            del said[next(iter(said))]
        said[sender] = (body, params)
        return params

    def _is_new(self, sender: str, call_id: int) -> bool:
        """Whether a request is here for the first time. The network may double messages, but a write that is carried
        out twice may undo what others wrote in between."""
        newest, older = self._taken.get(sender) or self._meet(sender)
        if call_id in newest or call_id in older:
            return False
        if len(newest) >= TAKEN_MAX:
            newest, older = set(), newest
            self._taken[sender] = (newest, older)
        newest.add(call_id)
        return True

    def _meet(self, sender: str) -> tuple[set[int], set[int]]:
        if len(self._taken) >= SENDERS_MAX:  # whoever calls once under a new name each time, as tools do
            del self._taken[next(iter(self._taken))]
        return self._taken.setdefault(sender, (set(), set()))

    def _answered(self, call_id: int, code: str, body: msgspec.Raw) -> None:
        waiting = self._waiting.pop(call_id, None)
        if waiting is None:
            return
        answered, decoder = waiting
        try:
            result = (_plain if code else decoder).decode(body)
        except MALFORMED as error:
            code, result = "malformed", str(error)
        answered(code, result)
