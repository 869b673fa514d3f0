"""Connects with the configuration, known hosts, keys and agent of ``ssh``. Never prompts, and never accepts an unknown
host key, regardless of ``StrictHostKeyChecking``."""

from __future__ import annotations

import contextlib
import getpass
import logging
import os
import re
import socket
import subprocess
from base64 import b64encode
from collections.abc import Iterator, Sequence
from pathlib import Path

import paramiko
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    PublicFormat,
    SSHCertificate,
    load_ssh_public_identity,
)
from paramiko.agent import AgentSSH
from paramiko.pkey import UnknownKeyType

from chaos.machines.errors import RuntimeUnusable

CONNECT_TIMEOUT_S = 10.0
TOO_SLOW = "it did not answer in time (ConnectTimeout in the ssh configuration allows more)"

# Without a handler it prints a traceback for each error that it also raises.
logging.getLogger("paramiko").addHandler(logging.NullHandler())


class SshSettings:
    """A host's settings from ``ssh -G``. ``config`` is a file to use instead of ``~/.ssh/config``."""

    def __init__(self, host: str, config: str = "") -> None:
        self.host = host
        self.ssh = ["ssh", *(["-F", config] if config else [])]
        try:
            done = subprocess.run([*self.ssh, "-G", "--", host], capture_output=True, text=True, input="", check=False)
        except FileNotFoundError:
            raise RuntimeUnusable("ssh is not installed: apt-get install -y openssh-client") from None
        if done.returncode:
            raise RuntimeUnusable(f"ssh -G {host}: {done.stderr.strip()}")
        self._lines = [line.partition(" ")[::2] for line in done.stdout.splitlines()]

    def all(self, name: str) -> list[str]:
        return [value for key, value in self._lines if key == name]

    def __getitem__(self, name: str) -> str:
        return next(iter(self.all(name)), "")

    @property
    def timeout_s(self) -> float:
        return max(CONNECT_TIMEOUT_S, int(text) if (text := self["connecttimeout"]).isdecimal() else 0)

    def expand(self, text: str) -> str:
        tokens = {"h": self["hostname"], "p": self["port"], "r": self["user"], "n": self.host, "%": "%"}
        tokens |= {"d": str(Path.home()), "u": getpass.getuser()}
        return os.path.expanduser(re.sub(r"%(.)", lambda token: tokens.get(token[1], token[0]), text))


def known_keys(settings: SshSettings) -> list[tuple[str, str]]:
    """Type and base64 of the host's keys that are known and not revoked. ssh-keygen reads hashed names and patterns."""
    host, port = settings["hostname"], settings["port"]
    name = settings["hostkeyalias"] or (host if port == "22" else f"[{host}]:{port}")
    lines: list[list[str]] = []
    for file in f"{settings['userknownhostsfile']} {settings['globalknownhostsfile']}".split():
        argv = ["ssh-keygen", "-F", name, "-f", settings.expand(file)]
        lines += map(str.split, subprocess.run(argv, capture_output=True, text=True, check=False).stdout.splitlines())
    revoked = {words[3] for words in lines if words[0] == "@revoked"}
    return [(words[1], words[2]) for words in lines if words[0][0] not in "#@" and words[2] not in revoked]


def dial(settings: SshSettings) -> socket.socket:
    if jumps := settings["proxyjump"]:
        before, _, last = jumps.rpartition(",")
        argv = [*settings.ssh, "-o", "BatchMode=yes", *(["-J", before] if before else [])]
        argv += ["-W", settings.expand("[%h]:%p"), f"ssh://{last}"]
    elif settings["proxycommand"]:
        argv = ["sh", "-c", f"exec {settings.expand(settings['proxycommand'])}"]
    else:
        direct = socket.create_connection((settings["hostname"], int(settings["port"])), settings.timeout_s)
        direct.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return direct
    ours, theirs = socket.socketpair()
    with theirs:  # The proxy exits with our socket. It has its own session, to revert faults after Ctrl-C.
        subprocess.Popen(argv, stdin=theirs.fileno(), stdout=theirs.fileno(), start_new_session=True)
    return ours


class KeyAgent(AgentSSH):
    """A client of the SSH agent at a given socket; paramiko's own class knows only ``$SSH_AUTH_SOCK``."""

    def __init__(self, connection: socket.socket) -> None:
        super().__init__()
        self._connect(connection)  # type: ignore[attr-defined]


def identities(settings: SshSettings) -> Iterator[paramiko.PKey]:
    """Yield the keys to log in with, certificates first. The order matters, because sshd allows only six tries."""
    files = [settings.expand(file) for file in settings.all("identityfile")]
    certificates = [*map(settings.expand, settings.all("certificatefile"))] or [f"{file}-cert.pub" for file in files]
    agent = settings["identityagent"] or "SSH_AUTH_SOCK"
    with socket.socket(socket.AF_UNIX) as connection:
        running = agent != "none" and not connection.connect_ex(
            os.environ.get(agent.lstrip("$"), settings.expand(agent))
        )
        keys = _in_order(files, KeyAgent(connection).get_keys() if running else (), settings["identitiesonly"] == "yes")
        for certificate in certificates:
            if key := keys.get(_public_key(certificate)):
                key.load_certificate(certificate)
                yield key
        for key in keys.values():
            key.public_blob = None
            yield key


def _in_order(
    files: Sequence[str], in_agent: Sequence[paramiko.AgentKey], only_files: bool
) -> dict[str, paramiko.PKey]:
    """Keys by their base64: the configured ones, the agent's others, then files that ssh reads by default."""
    held: dict[str, paramiko.PKey] = {b64encode(key.blob).decode(): key for key in in_agent}
    first: dict[str, paramiko.PKey] = {}
    last: dict[str, paramiko.PKey] = {}
    by_default = sum(Path(file).name in ("id_rsa", "id_ecdsa", "id_ed25519") for file in files) == 3
    for file in files:
        if (public := _public_key(f"{file.removesuffix('.pub')}.pub")) in held:
            first[public] = held[public]
            continue
        with contextlib.suppress(OSError, ValueError, TypeError, paramiko.SSHException, UnknownKeyType):
            key = paramiko.PKey.from_path(Path(file))
            (last if by_default else first)[key.get_base64()] = key
    return first | ({} if only_files else held) | last


def _public_key(file: str) -> str:
    """The base64 of the key in a public key file or a certificate; empty if it is unreadable."""
    try:
        text = Path(file).read_bytes().strip()
        if b"-cert-" in text and isinstance(found := load_ssh_public_identity(text), SSHCertificate):
            text = found.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH)
        return text.split()[1].decode()
    except (OSError, ValueError, IndexError, UnsupportedAlgorithm):
        return ""


def connect(settings: SshSettings) -> paramiko.Transport:
    """Open an SSH connection, verify the host key, and log in. Raises :class:`RuntimeUnusable` with the remedy."""
    try_it = " ".join([*settings.ssh, settings.host])
    if not (known := known_keys(settings)):
        raise RuntimeUnusable(
            f"the host key of {settings.host} is not known, so it was not called; "
            f"see that it answers, and check and accept its key once, with: {try_it}"
        )
    try:
        with contextlib.ExitStack() as failing:
            transport = failing.enter_context(paramiko.Transport(dial(settings)))
            offer, types = transport.get_security_options(), {kind for kind, _ in known}
            offer.key_types = sorted(offer.key_types, key=lambda it: re.sub(r"^rsa-.*", "ssh-rsa", it) not in types)
            transport.banner_timeout = transport.handshake_timeout = settings.timeout_s + 1
            transport.start_client(timeout=settings.timeout_s)
            if not transport.initial_kex_done:
                raise TimeoutError(TOO_SLOW)
            key = transport.get_remote_server_key()
            if (key.get_name(), key.get_base64()) not in known:
                raise RuntimeUnusable(
                    f"{settings.host} shows the host key {key.fingerprint}, which is not the known one; "
                    f"to locate and replace the known key, run: {try_it}"
                )
            for identity in identities(settings):
                with contextlib.suppress(paramiko.AuthenticationException):
                    transport.auth_publickey(settings["user"], identity)
                if transport.is_authenticated():
                    failing.pop_all()
                    return transport
    except (OSError, EOFError, paramiko.SSHException) as error:
        raise RuntimeUnusable(f"{settings.host} cannot be reached: {error}; try: {try_it}") from None
    raise RuntimeUnusable(f"{settings.host} accepts none of your keys; one with a passphrase needs ssh-add")
