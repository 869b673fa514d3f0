"""Registers and lists in one table, at the server's default isolation level."""

import time

import psycopg

from blackstart import Client, DidNotHappen, Invocation, Node

UPSERT = "INSERT INTO items VALUES (%s, %s) ON CONFLICT (key) DO UPDATE SET value = "


class PostgreSQL(Client):
    functions = ("read", "write", "compare_and_set", "txn")
    reusable_after_refusal = True

    def open(self, node: Node) -> None:
        self.db = psycopg.connect(
            host=node.address, user="nobody", dbname="postgres", autocommit=True, connect_timeout=2
        )

    def invoke(self, operation: Invocation) -> object:
        function, key, value, expected = operation
        if function == "compare_and_set":
            update = "UPDATE items SET value = %s WHERE key = %s AND value = %s"
            return self.db.execute(update, [value, key, expected]).rowcount == 1
        if function == "write":
            self.db.execute(UPSERT + "excluded.value", [key, value])
            return None
        try:
            return self.select(key) if function == "read" else self.transact(value)
        except (psycopg.errors.SerializationFailure, psycopg.errors.DeadlockDetected) as error:
            raise DidNotHappen(type(error).__name__) from error

    def select(self, key: str) -> str | None:
        row = self.db.execute("SELECT value FROM items WHERE key = %s", [key]).fetchone()
        return row and row[0]

    def transact(self, steps: list[list[str]]) -> list[list[str]]:
        lists = []
        with self.db.transaction():
            for kind, key, element in steps:
                if kind == "r":
                    lists.append((self.select(key) or "").split())
                else:
                    self.db.execute(UPSERT + "items.value || ' ' || excluded.value", [key, element])
                time.sleep(0.02)  # so that transactions overlap
        return lists
