"""Reads the shared configuration of AWS's tools, without botocore."""

import os
from pathlib import Path


def current_profile() -> dict[str, str]:
    """The settings of the current profile in the files that AWS's tools share; empty where there are none."""
    import configparser

    name = os.environ.get("AWS_PROFILE") or "default"
    home = Path.home() / ".aws"
    found: dict[str, str] = {}
    for variable, file, section in (
        ("AWS_CONFIG_FILE", "config", name if name == "default" else f"profile {name}"),
        ("AWS_SHARED_CREDENTIALS_FILE", "credentials", name),
    ):
        parser = configparser.RawConfigParser(default_section="no section gives its settings to others")
        try:
            parser.read(os.environ.get(variable) or home / file)
        except (configparser.Error, UnicodeDecodeError):
            continue
        if parser.has_section(section):
            found |= dict(parser.items(section))
    return found
