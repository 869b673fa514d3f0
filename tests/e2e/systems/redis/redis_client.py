"""Redis for the checkers. A plain SET does not tell what it replaced, so they have to search."""

import socket

from blackstart import Client, DidNotHappen, Node

SWAP = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) return 1 end return 0"


class Redis(Client):
    reusable_after_refusal = True  # a refusal is one line

    def open(self, node: Node) -> None:
        self.stream = socket.create_connection((node.address, 6379), timeout=1).makefile("rw", newline="")

    def call(self, *words: str) -> str | None:
        self.stream.write(f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words))
        self.stream.flush()
        line = self.line()
        if line.startswith("-"):
            raise (DidNotHappen if line.startswith("-LOADING") else RuntimeError)(line)
        return None if line == "$-1" else self.line() if line.startswith("$") else line[1:]

    def line(self) -> str:
        line = self.stream.readline()
        if not line.endswith("\r\n"):
            raise ConnectionError("closed before the answer")
        return line[:-2]

    def read(self, key: str) -> str | None:
        return self.call("GET", key)

    def write(self, key: str, value: str) -> None:
        self.call("SET", key, value)

    def compare_and_set(self, key: str, expected: str, value: str) -> bool:
        return self.call("EVAL", SWAP, "1", key, expected, value) == "1"

    def append(self, key: str, value: str) -> None:
        self.call("APPEND", key, value)
