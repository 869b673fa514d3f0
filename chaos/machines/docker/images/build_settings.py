"""How this machine reaches package indexes, for the build of an image: its proxies, its certificates, pip's settings.

A private index has a password, and an image must not remember it. Build secrets need BuildKit, which old engines and
the Docker client for Python lack. What every engine leaves out of an image's history and of its cache keys are the
arguments for proxies. Nothing in our builds speaks FTP, so pip's settings travel as ``ftp_proxy``.
"""

from __future__ import annotations

import base64
import configparser
import os
import sys
from pathlib import Path
from urllib.parse import urlsplit

PROXIES = ("http_proxy", "https_proxy", "all_proxy", "no_proxy")
PIP_SETTINGS = ("index-url", "extra-index-url", "trusted-host")
CARRIER = "ftp_proxy"


def arguments() -> dict[str, str]:
    """Docker build arguments with the host's proxy and pip settings, which are not recorded in the image."""
    found: dict[str, str] = {}
    for name in PROXIES:
        value = os.environ.get(name) or os.environ.get(name.upper())
        if value:
            found |= {name: value, name.upper(): value}  # programs differ in which of the two they read
    # Named even where it is empty: else the Docker client fills in the proxy for FTP of ~/.docker/config.json.
    return found | {CARRIER: base64.b64encode(pip_settings().encode()).decode()}


def network() -> str | None:
    """The network that a build needs: the host's own where a proxy listens on loopback alone."""
    hosts = {urlsplit(value).hostname for name, value in arguments().items() if name in PROXIES[:3]}
    return "host" if hosts & {"localhost", "127.0.0.1", "::1"} else None


def pip_settings() -> str:
    """A ``pip.conf`` with the indexes that pip uses here; empty where it uses the public one."""
    found: dict[str, str] = {}
    for path in pip_files():
        parser = configparser.RawConfigParser()
        try:
            parser.read(path)
        except (configparser.Error, UnicodeDecodeError):
            continue  # pip itself says what is wrong with it
        for section in ("global", "install"):
            if parser.has_section(section):
                found |= {name: value for name, value in parser.items(section) if name in PIP_SETTINGS}
    for name in PIP_SETTINGS:
        value = os.environ.get(f"PIP_{name.replace('-', '_').upper()}")
        if value:
            found[name] = value
    lines = [f"{name} = {' '.join(value.split())}" for name, value in found.items()]
    return "\n".join(["[global]", *lines, ""]) if lines else ""


def pip_files() -> list[Path]:
    """Where pip looks for its settings; later ones win."""
    home = Path.home()
    own = Path(os.environ.get("XDG_CONFIG_HOME") or home / ".config") / "pip" / "pip.conf"
    named = os.environ.get("PIP_CONFIG_FILE")
    if named == os.devnull:
        return []
    files = [Path("/etc/xdg/pip/pip.conf"), Path("/etc/pip.conf"), home / ".pip" / "pip.conf", own]
    return [*files, Path(sys.prefix) / "pip.conf", *([Path(named)] if named else [])]
