"""A client of the store. Its history is checked for linearizability and lost writes."""

import json
import socket

from acme.store import PORT
from blackstart import Client, DidNotHappen


class Store(Client):
    name = "acme.store"
    functions = ("read", "write")
    reusable_after_refusal = True  # each operation has a connection of its own

    def open(self, node):
        self.address = node.address

    def invoke(self, operation):
        try:
            connection = socket.create_connection((self.address, PORT), timeout=2)
        except OSError as error:
            raise DidNotHappen(error) from error
        with connection, connection.makefile("rw") as stream:  # after any error here, a write may have happened
            print(json.dumps([operation.function, operation.key, operation.value]), file=stream, flush=True)
            return json.loads(stream.readline())
