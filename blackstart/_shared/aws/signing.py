"""Signs requests with AWS Signature Version 4.

A signature is an HMAC chain: key -> date -> region -> service -> "aws4_request" -> string to sign. The first four steps
depend only on the day, so the signing key is cached; what is left is two SHA-256 passes and one HMAC a request.
"""

from __future__ import annotations

import hashlib
import hmac
import time
from collections.abc import Mapping
from functools import lru_cache
from typing import Any, NamedTuple
from urllib.parse import quote, unquote_to_bytes

ALGORITHM = "AWS4-HMAC-SHA256"
_CACHE_LIMIT = 1024
_HEADS_MAX = 128


_sha256 = hashlib.sha256
_INNER = bytes(byte ^ 0x36 for byte in range(256))
_OUTER = bytes(byte ^ 0x5C for byte in range(256))


class Credential(NamedTuple):
    """The access key, scope and signed headers that a SigV4 Authorization header claims."""

    access_key: str
    date: str
    region: str
    service: str
    terminator: str
    signed_headers: tuple[str, ...]
    signed_text: str
    scope: str
    """Date, region, service and terminator, as they are signed."""


_signing_keys: dict[tuple[str, str, str, str], bytes] = {}
_macs: dict[bytes, tuple[Any, Any]] = {}


def signing_key(secret: str, date: str, region: str, service: str) -> bytes:
    """Derive the SigV4 signing key for a secret, date, region and service; the cache of keys is bounded."""
    name = (secret, date, region, service)
    key = _signing_keys.get(name)
    if key is None:
        key = hmac.digest(b"AWS4" + secret.encode(), date.encode(), "sha256")
        for step in (region, service, "aws4_request"):
            key = hmac.digest(key, step.encode(), "sha256")
        if len(_signing_keys) >= _CACHE_LIMIT:
            _signing_keys.clear()
        _signing_keys[name] = key
    return key


def _mac(key: bytes, text: bytes) -> str:
    """HMAC-SHA256 in hex. What depends on the key alone, the states of both hashes after the padded key (RFC 2104), is
    kept: that is more than half of the work."""
    states = _macs.get(key)
    if states is None:
        padded = key.ljust(64, b"\0")  # signing keys are digests, shorter than a block
        states = _sha256(padded.translate(_INNER)), _sha256(padded.translate(_OUTER))
        if len(_macs) >= _CACHE_LIMIT:
            _macs.clear()
        _macs[key] = states
    inner, outer = states[0].copy(), states[1].copy()
    inner.update(text)
    outer.update(inner.digest())
    found: str = outer.hexdigest()
    return found


def signature_of(
    method: str,
    target: str,
    headers: Mapping[str, str],
    payload_hash: str,
    credential: Credential,
    stamp: str,
    secret: str,
) -> str:
    values = tuple(map(headers.get, credential.signed_headers))
    canonical, prefix, key = _before_the_body(method, target, values, credential, stamp, secret)
    digest = _sha256(canonical + payload_hash.encode()).hexdigest()
    return _mac(key, prefix + digest.encode())


@lru_cache(maxsize=_HEADS_MAX)
def _before_the_body(
    method: str, target: str, values: tuple[str | None, ...], credential: Credential, stamp: str, secret: str
) -> tuple[bytes, bytes, bytes]:
    """The canonical request and the string to sign, each without the digest at its end, and the key. They stay the same
    for a second, unless a client signs a header that differs in each request."""
    if target == "/":
        lines = [method, "/", ""]
    else:
        path, _, query = target.partition("?")
        if (
            credential.service == "s3"
        ):  # whose objects' names are signed in AWS's own way of encoding, however they came
            path = quote(unquote_to_bytes(path), safe="/-_.~")
        lines = [method, path or "/", _canonical_query(query) if query else ""]
    for name, sent in zip(credential.signed_headers, values, strict=True):
        value = sent or ""
        lines.append(f"{name}:{' '.join(value.split()) if '  ' in value else value.strip()}")
    lines.append(f"\n{credential.signed_text}\n")
    key = signing_key(secret, credential.date, credential.region, credential.service)
    return "\n".join(lines).encode(), f"{ALGORITHM}\n{stamp}\n{credential.scope}\n".encode(), key


def _canonical_query(query: str) -> str:
    """Sort and encode a query string for SigV4: clients may send ``%7E`` or ``+`` but sign ``~`` or ``%20``."""
    parts = [part.partition("=") for part in query.split("&") if part]
    return "&".join(map("=".join, sorted((_encoded(name), _encoded(value)) for name, _, value in parts)))


def _encoded(text: str) -> str:
    return quote(unquote_to_bytes(text.replace("+", " ")), safe="-_.~")


def amz_date(now: float) -> str:
    """Wall time in seconds since the epoch as ``20260131T235959Z``."""
    return time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(now))


def sign(
    method: str,
    target: str,
    headers: Mapping[str, str],
    body: bytes,
    *,
    access_key: str,
    secret_key: str,
    region: str,
    now: float,
    service: str = "dynamodb",
) -> dict[str, str]:
    """Sign a request: return its headers (lower-case, with ``host``) plus ``x-amz-date`` and ``authorization``.

    Every header given is signed. ``now`` is wall time in seconds since the epoch.
    """
    stamp = amz_date(now)
    signed = {**headers, "x-amz-date": stamp}
    names = tuple(sorted(signed))
    text = ";".join(names)
    scope = f"{stamp[:8]}/{region}/{service}/aws4_request"
    credential = Credential(access_key, stamp[:8], region, service, "aws4_request", names, text, scope)
    signature = signature_of(method, target, signed, _sha256(body).hexdigest(), credential, stamp, secret_key)
    claim = f"Credential={access_key}/{scope}, SignedHeaders={text}"
    signed["authorization"] = f"{ALGORITHM} {claim}, Signature={signature}"
    return signed


class Signer:
    """Builds whole signed DynamoDB requests for one endpoint, fast: what does not change is kept as bytes.

    One instance per endpoint and credential; not tied to a connection and without state that would forbid sharing.
    """

    def __init__(
        self,
        access_key: str,
        secret_key: str,
        region: str,
        host: str,
        service: str = "dynamodb",
        *,
        session_token: str = "",
    ) -> None:
        """``host`` is the value of the Host header, with the port unless it is the scheme's own. ``session_token``
        comes with temporary credentials."""
        token = "x-amz-security-token;" if session_token else ""
        self._signed = f"content-type;host;x-amz-date;{token}x-amz-target"
        self._token = session_token
        self._access_key = access_key
        self._secret_key = secret_key
        self._region = region
        self._service = service
        self._host = host
        self.clock_offset_s = 0.0
        self._second = -1
        self._stamp = ""
        self._key = b""
        self._prefix = self._authorization = b""
        self._made: dict[str, tuple[bytes, bytes]] = {}
        """Per operation, for this second: what is signed before the body's digest, and the request's head."""

    def request(self, operation: str, body: bytes, now: float) -> bytes:
        """Encode a signed ``POST /`` for an operation such as ``PutItem``, or a full target; ``now`` is wall time."""
        second = int(now + self.clock_offset_s)
        if second != self._second:
            self._new_second(second)
        canonical, head = self._made.get(operation) or self._make(operation)
        digest = _sha256(canonical + _sha256(body).hexdigest().encode()).hexdigest()
        signature = _mac(self._key, self._prefix + digest.encode()).encode()
        return b"%b%d%b%b\r\n\r\n%b" % (head, len(body), self._authorization, signature, body)

    def adopt_clock(self, status: int, body: bytes, date: str, now: float) -> bool:
        """If a response refuses the time of a signature, sign by its ``Date`` from now on, and return True."""
        if status not in (400, 403) or not (b"Signature expired" in body or b"Signature not yet current" in body):
            return False
        from email.utils import parsedate_to_datetime

        try:
            self.clock_offset_s = parsedate_to_datetime(date).timestamp() - now
        except ValueError:
            return False
        return True

    def _make(self, operation: str) -> tuple[bytes, bytes]:
        target = operation if "." in operation else f"DynamoDB_20120810.{operation}"
        signed_token = f"x-amz-security-token:{self._token}\n" if self._token else ""
        token = f"x-amz-security-token: {self._token}\r\n" if self._token else ""
        made = self._made[operation] = (
            f"POST\n/\n\ncontent-type:application/x-amz-json-1.0\nhost:{self._host}\nx-amz-date:{self._stamp}\n"
            f"{signed_token}x-amz-target:{target}\n\n{self._signed}\n".encode(),
            f"POST / HTTP/1.1\r\nhost: {self._host}\r\ncontent-type: application/x-amz-json-1.0\r\n"
            f"x-amz-date: {self._stamp}\r\n{token}x-amz-target: {target}\r\n"
            f"content-length: ".encode(),
        )
        return made

    def _new_second(self, second: int) -> None:
        stamp = amz_date(second)
        date = stamp[:8]
        scope = f"{date}/{self._region}/{self._service}/aws4_request"
        self._key = signing_key(self._secret_key, date, self._region, self._service)
        self._prefix = f"{ALGORITHM}\n{stamp}\n{scope}\n".encode()
        claim = f"Credential={self._access_key}/{scope}, SignedHeaders={self._signed}"
        self._authorization = f"\r\nauthorization: {ALGORITHM} {claim}, Signature=".encode()
        self._made.clear()
        self._stamp = stamp
        self._second = second
