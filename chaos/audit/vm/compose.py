"""Stands in for Compose in an audit's controller container, and has each call run in the user's shell.

It is run as ``python -m chaos.audit.vm.compose ARGUMENTS``.
"""

from __future__ import annotations

import os
import socket
import sys
from pathlib import Path

from chaos.audit.vm.messages import Channel, ComposeCall, ComposeResult
from chaos.machines import state_dir

SOCKET = "/tmp/compose.sock"
"""The supervisor's, within the controller."""


def call_of(arguments: list[str]) -> ComposeCall:
    """The file of a private copy exists only on the engine's side, so it goes along as the standard input."""
    call = ComposeCall([], os.getcwd(), b"")
    for argument in arguments:
        if argument.startswith(f"--file={state_dir.copies()}/"):
            call.document = Path(argument.removeprefix("--file=")).read_bytes()
            argument = "--file=-"
        call.arguments.append(argument)
    return call


def main(arguments: list[str]) -> int:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(SOCKET)
        channel = Channel(connection.makefile("rb"), connection.makefile("wb"))
        channel.send(call_of(arguments))
        result = next(channel.receive(), None)
    if not isinstance(result, ComposeResult):
        print("the command that has started this controller has ended", file=sys.stderr)
        return 1
    sys.stdout.buffer.write(result.stdout)
    sys.stderr.buffer.write(result.stderr)
    return result.code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
