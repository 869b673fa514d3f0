"""Verifies AWS Signature Version 4 at the routers. Error kinds and texts are DynamoDB's own."""

from __future__ import annotations

import hashlib
import hmac
import re
import time
from calendar import timegm
from collections.abc import Callable, Iterator, Mapping
from enum import Enum
from itertools import product
from typing import NamedTuple
from urllib.parse import unquote

from blackstart._shared.aws.signing import ALGORITHM, Credential, amz_date, signature_of
from cluster.core.errors import ApiError
from cluster.wire.targets import signed_targets

SKEW_S = 15 * 60
"""How far a request's date may be from ours, in seconds, either way."""

PRESIGNED_S_MAX = 7 * 86_400
"""How long a signature in a query string may be good for."""

_CACHE_LIMIT = 1024
_QUERY_MARK = "X-Amz-Algorithm"
_QUERY_FIELDS = ("X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Signature", "X-Amz-SignedHeaders", "X-Amz-Date")

_SIGNATURE = re.compile("[0-9a-f]{64}")


class Trust(Enum):
    """A marker that a secret key lookup may return instead of a secret, to accept any well-formed signature."""

    ANY_SIGNATURE = "any"
    """There is no secret to hold the signature against: one of the right form will do."""


_credentials: dict[str, Credential] = {}
_epochs: dict[str, int] = {}


def verify(
    method: str,
    target: str,
    headers: Mapping[str, str],
    body: bytes,
    lookup_secret: Callable[[str], str | Trust | None],
    now: float,
    *,
    region: str | None = None,
    service: str = "dynamodb",
    body_sha256: str = "",
    any_time: Callable[[str], bool] = lambda access_key: False,
) -> str:
    """Verify a request's SigV4 signature and return the access key that signed it.

    ``headers`` have lower-case names; ``now`` is wall time in seconds since the epoch. ``lookup_secret`` answers
    None for an unknown key; what it raises comes through. With ``region`` given, a credential scoped to another region
    is refused. Raises :class:`ApiError`: MissingAuthenticationToken, IncompleteSignature, UnrecognizedClient or
    InvalidSignature (each ...Exception). ``body_sha256`` is for a caller that has computed it already.
    ``any_time`` says whether an access key may sign with a wrong clock.
    """
    life_s = SKEW_S
    if _QUERY_MARK not in target:
        credential, signature = _parse(headers)
        stamp = headers.get("x-amz-date") or _iso_from_http(headers.get("date", ""))
    else:
        signed = _parse_target(target, headers)
        credential, signature = signed.parsed
        stamp, life_s, target = signed.stamp, signed.life_s, signed.target
    epoch = _epochs.get(stamp)
    timely = epoch is not None and now - life_s <= epoch <= now + SKEW_S
    if not timely and (_epoch_of(stamp) is None or not any_time(credential.access_key)):
        _check_date(stamp, now, life_s)
    if (
        credential.service != service
        or credential.terminator != "aws4_request"
        or not stamp.startswith(credential.date)
        or len(credential.date) != 8
        or (region is not None and credential.region != region)
    ):
        problem = _scope_problem(credential, stamp, region, service)
        if problem:
            raise ApiError("InvalidSignatureException", problem)
    secret = lookup_secret(credential.access_key)
    if secret is None:
        raise ApiError("UnrecognizedClientException", "The security token included in the request is invalid.")
    if isinstance(secret, Trust):
        if not _SIGNATURE.fullmatch(signature):
            raise _mismatch()
        return credential.access_key
    digest = body_sha256 or hashlib.sha256(body).hexdigest()
    expected = signature_of(method, target, headers, digest, credential, stamp, secret)
    if not hmac.compare_digest(expected, signature):
        for other in _other_readings(target, headers, service):
            if hmac.compare_digest(signature_of(method, *other, digest, credential, stamp, secret), signature):
                return credential.access_key
        raise _mismatch()
    return credential.access_key


def _mismatch() -> ApiError:
    return ApiError(
        "InvalidSignatureException",
        "The request signature we calculated does not match the signature you provided. Check your AWS Secret "
        "Access Key and signing method. Consult the service documentation for details.",
    )


def _other_readings(target: str, headers: Mapping[str, str], service: str) -> Iterator[tuple[str, Mapping[str, str]]]:
    """Targets and headers that a client may have signed in the place of those that came."""
    targets = [target] if target == "/" or service == "s3" else signed_targets(target)
    hosts = [headers]
    name, _, port = headers.get("host", "").rpartition(":")
    if name and port.isdigit():  # some clients sign the host without its port, which AWS's endpoints do not have
        hosts.append({**headers, "host": name})
    return product(targets, hosts)


def _parse(headers: Mapping[str, str]) -> tuple[Credential, str]:
    text = headers.get("authorization")
    if not text or not text.startswith("AWS4-"):
        raise ApiError("MissingAuthenticationTokenException", "Request is missing Authentication Token")
    head, found, signature = text.rpartition("Signature=")
    credential = _credentials.get(head) if found else None
    if credential is not None and ("x-amz-date" in headers or "date" in headers):
        return credential, signature
    return _parse_slowly(text, headers)


def _parse_slowly(text: str, headers: Mapping[str, str]) -> tuple[Credential, str]:
    """Parse an uncached Authorization header, or report all its missing parts in one message, as AWS does."""
    algorithm, _, rest = text.partition(" ")
    fields: dict[str, str] = {}
    for part in rest.replace(",", " ").split():  # commas, spaces or both stand between them
        name, _, value = part.partition("=")
        fields[name] = value
    problems = [
        f"Authorization header requires '{name}' parameter."
        for name in ("Credential", "Signature", "SignedHeaders")
        if not fields.get(name)
    ]
    if "x-amz-date" not in headers and "date" not in headers:
        problems.append("Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' header.")
    if problems:
        raise ApiError("IncompleteSignatureException", f"{' '.join(problems)} Authorization={text}")
    if algorithm != ALGORITHM:
        raise _wrong_algorithm(algorithm)
    credential = _credential(fields["Credential"], fields["SignedHeaders"])
    head, _, signature = text.rpartition("Signature=")
    if signature == fields["Signature"]:
        if len(_credentials) >= _CACHE_LIMIT:
            _credentials.clear()
        _credentials[head] = credential
    return credential, fields["Signature"]


def _credential(scope_text: str, signed: str) -> Credential:
    scope = scope_text.rsplit("/", 4)
    if len(scope) != 5:
        raise ApiError(
            "IncompleteSignatureException",
            f"Credential must have exactly 5 slash-delimited elements, e.g. keyid/date/region/service/term, "
            f"got '{scope_text}'",
        )
    names = tuple(signed.split(";"))
    if "host" not in names:
        raise ApiError(
            "InvalidSignatureException", "'Host' or ':authority' must be a 'SignedHeader' in the AWS Authorization."
        )
    access_key, date, region, service, terminator = scope
    signed_scope = f"{date}/{region}/{service}/aws4_request"
    return Credential(access_key, date, region, service, terminator, names, signed, signed_scope)


class _SignedTarget(NamedTuple):
    """A request signed in its query string (a presigned URL)."""

    parsed: tuple[Credential, str]
    stamp: str
    life_s: int
    target: str
    """As it was signed: without the signature."""


def _parse_target(target: str, headers: Mapping[str, str]) -> _SignedTarget:
    """Parse the signature of a presigned URL; use the Authorization header if the URL only looks presigned."""
    path, _, query = target.partition("?")
    parts = [part.partition("=") for part in query.split("&") if part]
    fields = {name: unquote(value) for name, _, value in parts}
    if "X-Amz-Algorithm" not in fields:
        stamp = headers.get("x-amz-date") or _iso_from_http(headers.get("date", ""))
        return _SignedTarget(_parse(headers), stamp, SKEW_S, target)
    if "authorization" in headers:
        raise ApiError(
            "InvalidSignatureException",
            "Found both 'X-Amz-Algorithm' as a query-string param and 'Authorization' as HTTP header.",
        )
    missing = [name for name in _QUERY_FIELDS if not fields.get(name)]
    if missing:
        problems = " ".join(f"AWS query-string parameters must include '{name}'." for name in missing)
        raise ApiError("IncompleteSignatureException", f"{problems} Re-examine the query-string parameters.")
    if fields["X-Amz-Algorithm"] != ALGORITHM:
        raise _wrong_algorithm(fields["X-Amz-Algorithm"])
    life = fields.get("X-Amz-Expires", str(SKEW_S))
    if not (life.isascii() and life.isdigit()) or len(life) > 6 or int(life) > PRESIGNED_S_MAX:
        raise ApiError(
            "InvalidSignatureException", f"X-Amz-Expires must be a number of at most {PRESIGNED_S_MAX} seconds"
        )
    signed = "&".join(name + mark + value for name, mark, value in parts if name != "X-Amz-Signature")
    credential = _credential(fields["X-Amz-Credential"], fields["X-Amz-SignedHeaders"])
    return _SignedTarget((credential, fields["X-Amz-Signature"]), fields["X-Amz-Date"], int(life), f"{path}?{signed}")


def _wrong_algorithm(algorithm: str) -> ApiError:
    return ApiError(
        "IncompleteSignatureException", f"Unsupported AWS 'algorithm': '{algorithm}' (only {ALGORITHM} for now). "
    )


def _scope_problem(credential: Credential, stamp: str, region: str | None, service: str) -> str:
    problems = []
    if region is not None and credential.region != region:
        problems.append(f"Credential should be scoped to a valid region, not '{credential.region}'. ")
    if credential.service != service:
        problems.append(f"Credential should be scoped to correct service: '{service}'. ")
    if credential.terminator != "aws4_request":
        problems.append(
            f"Credential should be scoped with a valid terminator: 'aws4_request', not '{credential.terminator}'. "
        )
    if credential.date != stamp[:8]:
        problems.append(
            "Date in Credential scope does not match YYYYMMDD from ISO-8601 version of date from HTTP: "
            f"'{credential.date}' != '{stamp[:8]}', from '{stamp}'."
        )
    return "".join(problems)


def _epoch_of(stamp: str) -> int | None:
    """Seconds since the epoch of ``20260131T235959Z``; None where it is no such date. Clients sign many requests a
    second, so the last few stamps are remembered."""
    epoch = _epochs.get(stamp)
    if epoch is None:
        try:
            epoch = timegm(time.strptime(stamp, "%Y%m%dT%H%M%SZ"))
        except ValueError:
            return None
        if len(_epochs) >= _CACHE_LIMIT:
            _epochs.clear()
        _epochs[stamp] = epoch
    return epoch


def _iso_from_http(date: str) -> str:
    """``Sun, 06 Nov 1994 08:49:37 GMT`` as ``19941106T084937Z``; any other text as it is."""
    try:
        return time.strftime("%Y%m%dT%H%M%SZ", time.strptime(date, "%a, %d %b %Y %H:%M:%S GMT"))
    except ValueError:
        return date


def _check_date(stamp: str, now: float, life_s: int) -> None:
    epoch = _epoch_of(stamp)
    if epoch is None:
        raise ApiError(
            "IncompleteSignatureException",
            f"Date must be in ISO-8601 'basic format'. Got '{stamp}'. See http://en.wikipedia.org/wiki/ISO_8601",
        )
    if epoch < now - life_s:
        raise ApiError(
            "InvalidSignatureException",
            f"Signature expired: {stamp} is now earlier than {amz_date(now - life_s)} ({amz_date(now)} - "
            f"{life_s // 60} min.)",
        )
    if epoch > now + SKEW_S:
        raise ApiError(
            "InvalidSignatureException",
            f"Signature not yet current: {stamp} is still later than {amz_date(now + SKEW_S)} "
            f"({amz_date(now)} + 15 min.)",
        )
