"""The client plug-in for ``service.py``."""

import socket

from blackstart import Client, DidNotHappen, Replaced


class Store(Client):
    reusable_after_refusal = True

    def open(self, node):
        self.address = node.address

    def read(self, key):
        try:
            connection = socket.create_connection((self.address, 7000), 1)
        except OSError as error:
            raise DidNotHappen from error
        with connection:
            connection.sendall(f"{key}\n".encode())
            answer = connection.recv(4096).decode()
        if not answer:
            raise ConnectionError
        return answer.strip() or None

    def write(self, key, value):
        return Replaced(self.read(f"{key} {value}"))
