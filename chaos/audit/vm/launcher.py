"""Reruns the user's command in a controller container, for a Docker engine that is in a virtual machine.

Compose still runs in the user's shell, on the controller's behalf.
"""

from __future__ import annotations

import os
import re
import secrets
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import docker.errors
from docker.types import Mount
from msgspec import structs

from blackstart.errors import InputError, PlatformError
from chaos.audit.copy.project import Project
from chaos.audit.vm import sharing, supervisor
from chaos.audit.vm.image import controller_image
from chaos.audit.vm.messages import Cancel, Channel, ComposeCall, ComposeResult, Output, Signal, Start
from chaos.machines.docker import engine
from chaos.machines.docker.compose import compose_command
from chaos.machines.docker.helper import privileges
from chaos.machines.docker.images.builder import Images
from chaos.nemesis.lockout import refuse_if_locked, why_locked

OF_THIS_MACHINE = re.compile(r"(PYTHON|DOCKER_|XDG_|LD_|DYLD_|LC_|SSL_CERT_).*|TMPDIR|TEMP|TMP|VIRTUAL_ENV")
"""Variables that would mislead the controller. Those of its image, such as PATH, take precedence anyway."""
SHARE_IT = (
    "Share it with the virtual machine: in Docker Desktop's settings under File sharing, or by colima start --mount."
)
LOOK_S = 0.5


def run_beside_the_engine(project: Project, results: Path, say: Callable[[str], None], *, resumes: bool) -> int:
    """Run this process's command line there, and return its exit code. It may write only below ``results``."""
    refuse_if_locked()
    if shutil.which("docker") is None:
        raise InputError("with an engine in a virtual machine, a private copy needs the command 'docker'")
    results, arguments = Path(os.path.abspath(results)), sys.argv[1:]
    shared = dict.fromkeys(sharing.shared_paths(project, arguments), True) | {results: False}
    environment = {name: value for name, value in os.environ.items() if not OF_THIS_MACHINE.fullmatch(name)}
    environment[sharing.SOURCES_VARIABLE] = "\n".join(sharing.sources_of(project))
    if sys.stderr.isatty():
        environment["COLUMNS"] = str(shutil.get_terminal_size().columns)
    earlier = [] if resumes else os.listdir(results)
    start = Start(arguments, os.getcwd(), environment, str(results), earlier, (os.getuid(), os.getgid()))
    say("Docker's engine runs in a virtual machine, so the controller runs in a container beside it")

    def building(_: str, done: int, total: int) -> None:
        if done < total:
            say("building the controller's image, which takes some minutes after each installation")

    with engine.client() as api:
        image = Images(api, building).ensure(controller_image())
        code = _Session(_create(api, image, shared)).run(start)
        if code > 128:  # the whole container may have been killed, with the processes that remove its copies
            _Session(_create(api, image, {results: False})).run(structs.replace(start, argv=[]))
    return code


def _create(api: Any, image: str, shared: Mapping[Path, bool]) -> str:
    """Make a controller's container. ``shared`` has the user's paths, each with whether it is read-only."""
    # Docker mounts the copies' files from there, so it has the same path within the controller.
    state = api.create_volume(f"blackstart-state-{os.getuid()}")["Mountpoint"]
    settings = privileges(
        api,
        {state: state, engine.DEFAULT_SOCKET: engine.DEFAULT_SOCKET},
        # Unlike the short form, these fail if the engine does not have the path.
        mounts=[Mount(str(path), os.path.realpath(path), "bind", read_only) for path, read_only in shared.items()],
        network_mode="host",
        auto_remove=True,
        log_config={"Type": "none"},  # its output has the copies' Compose files
    )
    try:
        made = api.create_container(
            image,
            command=["python", "-m", supervisor.__name__],
            name=f"blackstart-controller-{secrets.token_hex(3)}",
            environment={"XDG_STATE_HOME": state, engine.BESIDE_IT_VARIABLE: "1", "PYTHONSAFEPATH": "1"},
            labels={"blackstart.role": "controller", engine.OWNER: str(os.getuid())},
            stdin_open=True,
            host_config=settings,
        )
    except docker.errors.APIError as error:
        if "mount" in str(error.explanation).lower():
            raise InputError(f"the engine does not see a directory: {error.explanation}", hint=SHARE_IT) from None
        raise PlatformError(f"the controller's container cannot be made: {error.explanation}") from None
    return str(made["Id"])


class _Session:
    """One controller, from its start to its end."""

    def __init__(self, container: str) -> None:
        self._environment = os.environ | {"DOCKER_HOST": engine.place().url}
        # In a session of its own, like Compose, since a Ctrl-C is for the command in the controller.
        self._docker = subprocess.Popen(
            ["docker", "start", "--attach", "--interactive", container],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env=self._environment,
            start_new_session=True,
        )
        assert self._docker.stdin is not None
        assert self._docker.stdout is not None
        self._channel = Channel(self._docker.stdout, self._docker.stdin)
        self._composes: dict[int, subprocess.Popen[bytes]] = {}

    def run(self, start: Start) -> int:
        self._channel.send(start)
        reader = threading.Thread(target=self._serve, daemon=True)
        reader.start()
        signals: list[int] = []
        with ExitStack() as stack:
            for kind in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
                before = signal.signal(kind, lambda received, _: signals.append(received))
                stack.callback(signal.signal, kind, before)
            was_locked = False
            while reader.is_alive():
                reader.join(LOOK_S)
                if why_locked() and not was_locked:  # 'blackstart stop' cannot see the controller
                    was_locked = True
                    signals.append(signal.SIGINT)
                while signals:
                    self._channel.send(Signal(signals.pop(0)))
        for number in list(self._composes):
            self._cancel(number)
        return self._docker.wait()

    def _serve(self) -> None:
        for message in self._channel.receive():
            if isinstance(message, Output):
                with suppress(BrokenPipeError):
                    sys.stdout.buffer.write(message.data)
                    sys.stdout.buffer.flush()
            elif isinstance(message, ComposeCall):
                self._begin(message)
            elif isinstance(message, Cancel):
                self._cancel(message.number)

    def _begin(self, call: ComposeCall) -> None:
        compose = self._composes[call.number] = subprocess.Popen(
            [*compose_command(), *call.arguments],
            cwd=call.directory,
            env=self._environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
        )

        def finish() -> None:
            stdout, stderr = compose.communicate(call.document)
            self._composes.pop(call.number, None)
            self._channel.send(ComposeResult(call.number, compose.returncode, stdout, stderr))

        threading.Thread(target=finish, daemon=True).start()

    def _cancel(self, number: int) -> None:
        if compose := self._composes.get(number):
            with suppress(ProcessLookupError):
                os.killpg(compose.pid, signal.SIGKILL)  # 'docker compose' is two processes
