"""Tells a client's requests from the handshakes with which it opens a connection, and finds its commits. Pure."""

from __future__ import annotations

import re

_TLS_CHANGE_CIPHER, _TLS_HANDSHAKE, _TLS_DATA = 0x14, 0x16, 0x17
_TLS_ALERTS = (b"\x15\x03\x03", b"\x17\x03\x03\x00\x13")  # TLS 1.3 disguises them as data of two bytes
_GOODBYES = (b"X\0\0\0\4", b"\1\0\0\0\1", b"*1\r\n$4\r\nQUIT\r\n")
_HTTP_REQUEST = re.compile(rb"([A-Z]+) (?:https?://[^/ ]+)?([^ ?]+)\S* HTTP/1\.[01]\r\n")
_HTTP_INTERIM = re.compile(rb"HTTP/1\.1 10[023] ")
_REDIS_GREETING = re.compile(rb"\*\d+\r\n\$\d+\r\n(HELLO|AUTH|CLIENT|SELECT)\r\n", re.IGNORECASE)
_POSTGRESQL_VERSIONS = (b"\x00\x03", b"\x04\xd2")  # the second asks for encryption
_AMQP_OPENING = (b"\x00\x0a", b"\x00\x14")  # the methods of connections and of channels
_POSTGRESQL_WRITTEN = re.compile(rb"(?s)C\x00{3}.(COMMIT|CALL|(INSERT 0|UPDATE|DELETE|MERGE) [1-9]\d*)\x00")
_POSTGRESQL_IDLE = b"Z\0\0\0\5I"
"""The server is ready for a query, and outside any transaction."""
_MYSQL_NUMBER = rb"(?:[\x00-\xfa]|\xfc.{2}|\xfd.{3}|\xfe.{8})"
_MYSQL_OK = re.compile(rb"(?s).{3}\x01\x00(?P<rows>%b)%b(?P<status>.)" % (_MYSQL_NUMBER, _MYSQL_NUMBER))
_MYSQL_COMMIT = re.compile(rb"(?si).{3}\x00\x03(\x00\x01)?COMMIT")  # a client may send a count of attributes first
_MYSQL_IN_TRANSACTION = 1


def http_request(data: bytes) -> tuple[str, str] | None:
    """The method and the path, without its query, if the data begins an HTTP/1 request."""
    line = _HTTP_REQUEST.match(data)
    if line is None:
        return None
    return line[1].decode(), line[2].decode("latin-1")


def is_interim_response(data: bytes) -> bool:
    """Whether the data is only a response such as ``100 Continue``, after which the real one is still to come."""
    return bool(_HTTP_INTERIM.match(data)) and data.find(b"\r\n\r\n") + 4 == len(data)


def confirms_commit(request: bytes, answer: bytes) -> bool:
    """Whether PostgreSQL or MySQL answers that a transaction, or a write outside any, has been committed."""
    if answer.endswith(_POSTGRESQL_IDLE):
        return _POSTGRESQL_WRITTEN.search(answer) is not None
    ok = _MYSQL_OK.match(answer)
    if ok is None or ok["status"][0] & _MYSQL_IN_TRANSACTION:
        return False
    return ok["rows"] != b"\0" or _MYSQL_COMMIT.match(request) is not None


def begins_tls(data: bytes) -> bool:
    return data[:2] == bytes([_TLS_HANDSHAKE, 3])


class TlsHandshake:
    """Follows a client's TLS records to tell when its handshake is over and its application data begins.

    In TLS 1.3 its last handshake message looks like data, too.
    """

    def __init__(self) -> None:
        self._previous = 0
        self._has_finished = False

    def has_data(self, data: bytes) -> bool:
        at = 0
        while data[at + 1 : at + 2] == b"\x03":
            kind = data[at]
            if kind == _TLS_DATA and self._has_finished:
                return True
            if kind == _TLS_DATA or (self._previous, kind) == (_TLS_CHANGE_CIPHER, _TLS_HANDSHAKE):
                self._has_finished = True
            self._previous = kind
            at += 5 + int.from_bytes(data[at + 3 : at + 5], "big")
        return False


def is_goodbye(data: bytes) -> bool:
    """Whether a message only announces that the client hangs up: in PostgreSQL, MySQL, Redis, or TLS."""
    return data in _GOODBYES or data.startswith(_TLS_ALERTS)


def is_login(data: bytes) -> bool:
    """Whether a message belongs to the login of PostgreSQL, MySQL, Redis or AMQP."""
    return _is_postgresql_login(data) or _is_mysql_login(data) or _is_amqp_login(data) or _is_redis_login(data)


def _is_postgresql_login(data: bytes) -> bool:
    if data[:1] == b"p":  # a password
        return int.from_bytes(data[1:5], "big") == len(data) - 1
    return int.from_bytes(data[:4], "big") == len(data) and data[4:6] in _POSTGRESQL_VERSIONS


def _is_mysql_login(data: bytes) -> bool:
    # Each command starts to count its packets from 0, while a login follows the server's greeting.
    return int.from_bytes(data[:3], "little") == len(data) - 4 and data[3] > 0


def _is_amqp_login(data: bytes) -> bool:
    return data.startswith(b"AMQP") or (data[:1] == b"\x01" and data[7:9] in _AMQP_OPENING)


def _is_redis_login(data: bytes) -> bool:
    return _REDIS_GREETING.match(data) is not None
