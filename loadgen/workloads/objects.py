"""The base of workloads that change an object under each key with one function, and read it with another."""

from __future__ import annotations

from collections.abc import Iterator
from random import Random
from typing import Any, ClassVar

import msgspec

from blackstart.client import BadClient, Client, Invocation
from blackstart.workload import Workload

READS = 0.4
"""Their share of all operations. Under a half, so that a queue has messages to lose."""


class ObjectWorkload(Workload):
    """The base of workloads that change an object under each key with one function, and read it with another.

    :attr:`functions` are the write and then the read.
    """

    result_type: ClassVar[Any]
    """What a client's read must return."""

    def next(self, random: Random, *, read_only: bool = False) -> Invocation:
        write, read = self.functions
        if read_only or random.random() < READS:
            return Invocation(read, self.choose_key(random, writes=False))
        return Invocation(write, self.choose_key(random, writes=True), self.argument(random))

    def argument(self, random: Random) -> object:
        """The value of a write."""
        return self.unique_value()

    def final_reads(self, write: Invocation) -> Iterator[Invocation]:
        _, read = self.functions
        yield Invocation(read, write.key)

    def perform(self, client: Client, invocation: Invocation) -> Any:
        result = client.invoke(invocation)
        if invocation.function in self.reads:
            return converted(invocation, result, self.result_type)
        if result is False:
            raise BadClient(f"{invocation.function} returned False: raise DidNotHappen if it had no effect")
        return None


def converted(invocation: Invocation, result: object, result_type: Any) -> Any:
    """A client's result, if it has the type. Raises :class:`BadClient`."""
    try:
        return msgspec.convert(result, result_type)
    except msgspec.ValidationError as error:
        raise BadClient(f"{invocation.function} returned {result!r:.60}: {error}") from None
