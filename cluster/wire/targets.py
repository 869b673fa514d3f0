"""Request targets that are not simply ``/``: what a proxy is sent, and paths as AWS signs them.

Endpoints are often joined from parts (``http://host:8000//``), or reached through a client's proxy setting. Neither
changes what is asked, since DynamoDB's operations are in a header.
"""

from __future__ import annotations

import re
from urllib.parse import quote

_ABSOLUTE = re.compile(r"https?://(?:[^/?#@]*@)?([^/?#@]+)(.*)", re.IGNORECASE | re.DOTALL)


def split_absolute(target: str) -> tuple[str, str] | None:
    """Host and target of an absolute-form target (RFC 9112, section 3.2.2); None for one of any other form."""
    found = _ABSOLUTE.fullmatch(target)
    if found is None:
        return None
    return found[1], found[2] if found[2].startswith("/") else f"/{found[2]}"


def normal_path(path: str) -> str:
    """A path without empty segments, ``.`` and ``..``, as AWS's clients have it before they sign."""
    kept: list[str] = []
    for segment in path.split("/"):
        if segment == "..":
            del kept[-1:]
        elif segment not in ("", "."):
            kept.append(segment)
    return f"/{'/'.join(kept)}{'/' if kept and path.endswith('/') else ''}"


def signed_targets(target: str) -> list[str]:
    """The forms of a request target that a client may have signed. SigV4 requires the normalised path, percent-encoded
    once more, but some clients skip either step."""
    path, mark, query = target.partition("?")
    normal = normal_path(path)
    paths = (_encoded(normal), normal, _encoded(path), path)
    return [one + mark + query for one in dict.fromkeys(paths)]


def _encoded(path: str) -> str:
    return quote(path.encode("latin-1"), safe="/~")
