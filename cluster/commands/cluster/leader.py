"""Calls to the control plane's leader from the command line."""

import time
from collections.abc import Collection, Sequence
from typing import Any

from blackstart.errors import PlatformError
from cluster.runtime.control import Control, ControlError, RemoteError

CALL_TIMEOUT_S = 10.0
"""Longer than the leader itself waits for other nodes."""
ELECTION_TIMEOUT_S = 30.0
RETRY_S = 0.5


def call_leader(
    control: Control, nodes: Sequence[str], method: str, params: Any = None, *, final: Collection[str]
) -> Any:
    """Send an idempotent call to each control-plane node until one serves it, or refuses with a code in ``final``."""
    deadline = time.monotonic() + ELECTION_TIMEOUT_S
    while True:
        lines = ["the control plane has no leader:"]
        for node in nodes:
            try:
                return control.call(node, method, params, timeout_s=CALL_TIMEOUT_S)
            except ControlError as error:
                if isinstance(error, RemoteError) and error.code in final:
                    raise
                lines.append(str(error))
        if time.monotonic() > deadline:
            raise PlatformError("\n  ".join(lines), hint="See: blackstart cluster status")
        time.sleep(RETRY_S)
