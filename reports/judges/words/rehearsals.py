"""Words the claims that a rehearsed restore or upgrade tests, for the reports of game days and audits."""

from __future__ import annotations

from typing import NamedTuple

RESTORE_BACKUP, UPGRADE, SURGE = "restore-backup", "upgrade", "surge"
"""The kinds of action."""
STOP = "stop"
"""With a service's name, as in ``stop:web``: the claim that it ends when it is told to."""
WARNINGS = "warnings"
"""Among the counts of a claim on steps: how many have succeeded, but printed an error."""
VOLUME = "volume"
"""With a service's name and a path, as in ``volume:web:/config``: the claim that a restore brings its files back."""


class Wording(NamedTuple):
    """The texts of one claim of a rehearsal: its title, its failure and the remedy."""

    title: str
    failure: str
    """The clause for a first sentence."""
    remedy: str = ""


CLAIMS = {
    "restore:backup": Wording("The backup's steps succeed", "the backup fails"),
    "restore:disaster": Wording("Without the restore, the data is gone", ""),
    "restore:steps": Wording("The restore's steps succeed", "the restore fails"),
    "restore:service": Wording("The service comes back after the restore", "the service is not back after the restore"),
    "restore:in-time": Wording("The service is back in time", "the restore takes too long"),
    "restore:writes": Wording(
        "The backup has every earlier write",
        "the restore does not bring each write back once",
        "Back up all that holds data, with the store's own tool, and look at what the backup contains: "
        "a step can succeed and save nothing.",
    ),
    "upgrade:new-release": Wording(
        "The new release starts on the old data, and takes writes", "the new release does not work on the old data"
    ),
    "upgrade:old-data": Wording(
        "The new release reads the old data",
        "the new release does not read the old data",
        "Migrate the data, and keep it on the same volumes.",
    ),
    "upgrade:old-on-new-schema": Wording(
        "The old release works on the new schema",
        "the old release fails on the new schema",
        "Give a new column a default in the database, and drop a column only a release after its last use.",
    ),
    "upgrade:side-by-side": Wording(
        "Both releases work side by side",
        "the releases do not work side by side",
        "Let a release read a new format before a later one writes it.",
    ),
    "upgrade:reconnect": Wording(
        "Callers reconnect to a service that was replaced",
        "a caller does not reconnect to a service that was replaced",
        "Replace connections that have failed, and look the address up again for new ones.",
    ),
    "upgrade:rollback": Wording(
        "The rollback starts, and takes writes",
        "the rollback does not work",
        "Keep the schema and the stored format usable by the last release, or plan to restore a backup instead.",
    ),
    "upgrade:rollback-data": Wording(
        "The rollback reads what the new release wrote",
        "the rollback does not read what the new release wrote",
        "Let a release read a new format before a later one writes it.",
    ),
    "upgrade:writes": Wording("The upgrade keeps every write", "the upgrade does not keep each write once"),
    "surge:recovery": Wording(
        "The system recovers from a surge",
        "the system does not recover from a surge",
        "Limit retries, bound the queue of waiting requests, and drop those whose clients have given up.",
    ),
}
PREREQUISITES = {
    "restore:writes": ("restore:backup", "restore:steps", "restore:service"),
    "upgrade:rollback": ("upgrade:new-release",),
    "upgrade:writes": ("upgrade:rollback",),
}
"""By claim, those without which it cannot be judged."""
UNCLEAN_STOP = "Handle the stop signal, or set 'init: true'. If being killed is intended, set 'stop_signal: SIGKILL'."


def wording_of(name: str) -> Wording | None:
    """That of a check or a finding; None if it is none of these claims."""
    kind, _, service = name.partition(":")
    if kind == STOP and service:
        return Wording(f"{service} stops when it is told to", f"{service} is killed at its stop", UNCLEAN_STOP)
    if kind == VOLUME and service:
        return Wording(f"The restore brings back the files of {service}", "")
    return CLAIMS.get(name)
