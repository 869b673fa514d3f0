"""The contract that every client must keep."""

import json
import secrets
from contextlib import closing

from blackstart import Node
from loadgen.custom.plugin import ClientThread, PluginCall, has, load_client
from reports.rundir.history import UNTOLD
from tests.helpers.blackstart import wait_until


def keeps_the_contract(named, address, stop, **settings):
    """Each operation has its effect. After ``stop()`` has ended the server, none reports success."""
    kind, key = load_client(named, settings=settings), secrets.token_hex(4)
    with closing(ClientThread(kind, lambda: Node("node", address, "a", "store"), 10)) as client:

        def call(op, *values, key=key):
            return client.perform(PluginCall(op, key, *values))[:2]

        wait_until(lambda: call("get") == ("ok", None), 30, lambda: str(call("get")))
        assert call("put", "one") in {("ok", None), ("ok", UNTOLD)}
        assert call("put", "two") in {("ok", "one"), ("ok", UNTOLD)}
        assert (call("get"), call("get", key=f"{key}-list")) == (("ok", "two"), ("ok", None))
        if has(kind, "compare_and_set"):
            assert (call("cput", "three", "one")[0], call("get")) == ("fail", ("ok", "two"))
            assert (call("cput", "three", "two")[0], call("get")) == ("ok", ("ok", "three"))
        if has(kind, "append"):
            assert [call("twrite", value, key=f"{key}-list")[0] for value in "12"] == ["ok", "ok"]
            assert json.loads(call("tread", key=f"{key}-list")[1])[0][2] == ["1", "2"]
        stop()
        assert call("get")[0] != "ok"
        assert call("put", "four")[0] == "fail", "without a connection, a write certainly had no effect"
