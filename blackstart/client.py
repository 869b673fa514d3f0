"""The interface of a client plug-in, through which your system is checked for consistency and lost writes.

Subclass :class:`Client` and name the class in the target file: ``load: {client: my_client.py:MyClient}``.
Or give it a ``name`` of the form ``vendor.client``, an entry point in ``blackstart.clients``, and use that name.
"""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, NamedTuple


class DidNotHappen(Exception):
    """Raised by a client only if an operation certainly had no effect and never will, as on a refused connection.

    Any other exception means that it may have happened. After either the client is replaced, unless it sets
    :attr:`Client.reusable_after_refusal`.
    """


class BadClient(Exception):
    """Raised if a client plug-in does not keep to the interface, so that its history would mean nothing."""


class Node(NamedTuple):
    """The node that a client is to talk to."""

    name: str
    address: str
    az: str
    role: str


class Replaced(NamedTuple):
    """A key's value just before a write; None if it had none."""

    value: str | None


class Invocation(NamedTuple):
    """An operation that a client is asked to perform."""

    function: str
    """``read``, ``write``, ``compare_and_set`` or ``append``; with the target file's ``load.workload``, also ``add``,
    ``enqueue``, ``dequeue``, ``transfer``, ``txn``, or a function of a :class:`~blackstart.Workload` plug-in."""
    key: str
    value: Any = None
    """A text, except for a counter's amount, a transfer, and the steps of a transaction."""
    expected: str | None = None


class Client:
    """Base class of custom load clients: one connection, used by one thread, and replaced after a failure.

    Keys and values are short ASCII texts, and every key is new. Never retry a write: it could happen twice.
    Define :meth:`open`, and either a method for each operation or :meth:`invoke` alone.
    """

    functions: tuple[str, ...] = ("read", "write")
    """The operations that the subclass's :meth:`invoke` supports."""
    settings: Mapping[str, str] = MappingProxyType({})
    """The target file's ``load.settings``."""
    reusable_after_refusal: bool = False
    """Whether the client can be used again after it has raised :class:`DidNotHappen`, which saves opening another.

    Set it only if no part of an answer is left unread by then: the next operation would take it for its own. The client
    is still replaced if the exception's cause is an ``OSError``, or after several refusals in a row.
    """

    def open(self, node: Node) -> None:
        """Connect to the node."""
        raise NotImplementedError

    def close(self) -> None:
        """Release the connection. It is called once, also if :meth:`open` has failed, and its errors are ignored."""

    def invoke(self, operation: Invocation) -> object:
        """Perform a load operation and return its result; by default, call the client's method of the same name."""
        arguments = [it for it in (operation.key, operation.expected, operation.value) if it is not None]
        return getattr(self, operation.function)(*arguments)

    def read(self, key: str) -> str | None:
        """The key's latest value; None if it has none."""
        raise NotImplementedError

    def write(self, key: str, value: str) -> Replaced | None:
        """Set the value. Return the old one if the system reports it atomically, which saves the checkers a search."""
        raise NotImplementedError

    def compare_and_set(self, key: str, expected: str, value: str) -> bool:
        """Set the key to ``value`` if it holds ``expected``, and return whether it was set. Optional."""
        raise NotImplementedError

    def append(self, key: str, value: str) -> None:
        """Add the text to the end of the key's value, atomically. Only the load profile ``list-append`` needs it."""
        raise NotImplementedError
