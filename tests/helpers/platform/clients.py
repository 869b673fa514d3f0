"""The contract that every client must keep."""

import secrets
from contextlib import closing

from blackstart import Invocation, Node, Replaced, WorkloadSettings
from loadgen.plugin import ClientThread, has, load_client
from loadgen.workloads.register import READ_LIST, Register
from tests.helpers.blackstart import wait_until


def keeps_the_contract(named, address, stop, **settings):
    """Each operation has its effect. After ``stop()`` has ended the server, none reports success."""
    kind, key = load_client(named, settings=settings), secrets.token_hex(4)
    node = Node("node", address, "a", "store")
    with closing(ClientThread(kind, Register(WorkloadSettings()), lambda: node, 10)) as client:

        def call(function, *values, key=key):
            return client.perform(Invocation(function, key, *values))[:2]

        wait_until(lambda: call("read") == ("ok", None), 30, lambda: str(call("read")))
        assert call("write", "one") in {("ok", Replaced(None)), ("ok", None)}
        assert call("write", "two") in {("ok", Replaced("one")), ("ok", None)}
        assert (call("read"), call("read", key=f"{key}-list")) == (("ok", "two"), ("ok", None))
        if has(kind, "compare_and_set"):
            assert (call("compare_and_set", "three", "one"), call("read")) == (("ok", False), ("ok", "two"))
            assert (call("compare_and_set", "three", "two"), call("read")) == (("ok", True), ("ok", "three"))
        if has(kind, "append"):
            assert [call("append", value, key=f"{key}-list")[0] for value in "12"] == ["ok", "ok"]
            assert call(READ_LIST, key=f"{key}-list") == ("ok", ["1", "2"])
        stop()
        assert call("read")[0] != "ok"
        assert call("write", "four")[0] == "fail", "without a connection, a write certainly had no effect"
