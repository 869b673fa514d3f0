"""The database's storage keys, as reports use them."""

import json

from cluster.core.keys import decode_key


def key_in_words(key: str) -> str:
    """Format a hex storage key as the item's key attributes: ``"user-17", 3``. Other keys are returned unchanged."""
    try:
        found = decode_key(bytes.fromhex(key))
    except ValueError:
        return key
    return ", ".join(value if kind == "N" else json.dumps(value, ensure_ascii=False) for kind, value in found)
