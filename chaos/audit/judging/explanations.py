"""Explains a finding: picks the lines of the logs that bear on it, and the usual remedy. Pure."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import NamedTuple

from chaos.audit.copy.container import Container
from chaos.audit.judging.ending import Symptom
from chaos.audit.judging.errors import is_redirect
from chaos.audit.model.layout import Layout
from chaos.audit.planning.series import OF_THE_DISK, RECREATE, SILENT, UNREACHABLE, Experiment
from chaos.systems.caches import CACHE_LABEL
from chaos.systems.troubles import Cause
from reports.judges.audit import WITHOUT_FAULT
from reports.rundir.logs import COLOUR, shape_of

LINES_A_SERVICE, LINES_MAX, LINE_CHARACTERS = 3, 8, 240
TELLING = re.compile(
    r"error|exception|fatal|panic|emerg|crit|refused|fail|timed? ?out|corrupt|malformed|no space|cannot|can't|unable"
    r"|lost|harakiri on|not properly shut down|recovery|will be initialized|initializing database|keys loaded",
    re.IGNORECASE,
)
NOISE = re.compile(
    r"^\s|^Traceback|^During handling|^The above exception|^\(Background on|\" [1-3]\d\d\b|overcommit|\"s\":\"I\""
)
"""The frames of a traceback, which its last line sums up; requests that have succeeded; and what stores print only as
information."""


def log_excerpt(
    logs: Mapping[str, str], services: Iterable[str], usual: Collection[str] = (), *, or_else_the_end: bool = False
) -> str:
    """The telling lines of some services, in their order, without those whose shape is ``usual``.

    ``or_else_the_end`` adds the first service's last line, or several if none is telling.
    """
    excerpt: list[str] = []
    for number, service in enumerate(dict.fromkeys(services)):
        lines = _lines_of(logs.get(service, ""))
        shown = [line for line in _alarming(lines) if shape_of(line) not in usual]
        if or_else_the_end and not number:
            shown = [*shown, *lines[-1:]] if shown else lines
        excerpt += [f"{service} | {_cut(line)}" for line in _last_distinct(shown)]
    return "\n".join(excerpt[:LINES_MAX])


def usual_shapes(output: str) -> frozenset[str]:
    """For :func:`log_excerpt`, from what a service has printed without a fault."""
    return frozenset(map(shape_of, alarming_lines(output)))


def alarming_lines(output: str) -> list[str]:
    return _alarming(_lines_of(output))


def _lines_of(output: str) -> list[str]:
    return [line for line in COLOUR.sub("", output).splitlines() if line.strip()]


def _alarming(lines: list[str]) -> list[str]:
    return [line for line in lines if TELLING.search(line) and not NOISE.search(line)]


def _cut(line: str) -> str:
    """A long line, as in JSON, around its last telling word."""
    ends = [match.end() for match in TELLING.finditer(line)]
    begin = max(0, max(ends, default=0) - LINE_CHARACTERS * 3 // 4)
    if len(line) <= LINE_CHARACTERS or not begin:
        return line[:LINE_CHARACTERS]
    return "…" + line[begin : begin + LINE_CHARACTERS]


def _last_distinct(lines: list[str]) -> list[str]:
    by_shape: dict[str, str] = {}
    for line in lines:
        shape = shape_of(line)
        by_shape.pop(shape, None)
        by_shape[shape] = line
    return list(by_shape.values())[-LINES_A_SERVICE:]


class Case(NamedTuple):
    """The facts about an audit's finding from which its remedy is chosen. ``service`` is the one that its id names."""

    kind: str
    service: str
    symptom: Symptom | None
    log: str
    experiment: Experiment
    has_restart_policy: bool


def services_to_quote(case: Case, layout: Layout) -> list[str]:
    """The services whose logs may explain a finding, the most likely first."""
    callers = sorted(caller for caller, name in layout.links if name == case.service)
    if case.kind in ("down", "corrupt", "ephemeral", "unfinished"):
        return [case.service]
    if case.kind == "loss":
        return [case.service, *callers]
    if case.kind in ("hang", "cache"):
        return callers
    return [*callers, *(name for name, service in layout.services.items() if service.store is None)]


def remedy_for(case: Case, layout: Layout) -> str:
    """The usual remedy; empty if there is none."""
    if case.service == WITHOUT_FAULT:
        return REMEDIES_WITHOUT_FAULT.get(case.kind, "")
    if case.kind == "down":
        return _for_down(case)
    if case.kind == "unfinished":
        return _for_unfinished(case)
    if case.kind == "duplicate" and case.service in layout.workers:
        return IDEMPOTENT_JOBS
    if case.kind in ("loss", "ephemeral"):
        remedy = _for_loss(case, layout) if case.kind == "loss" else _for_ephemeral(case, layout)
        store = layout.store_of(case.service)
        if store is not None and store.purpose and not store.is_queue:
            remedy += f" If {case.service} is only a cache, label it {CACHE_LABEL}=true."
        return remedy.strip()
    if case.symptom is not None and is_redirect(case.symptom.error):
        return "If that is an installer, keep what the setup writes in a named volume, and sync it."
    if case.kind == "recovery" and len(layout.services) == 1:
        return ""  # the usual one is about its callers
    remedy = REMEDIES[case.kind].format(service="a dependency" if case.service == "all" else case.service)
    return " ".join([remedy, *_timeout_settings(case, layout)]) if case.kind == "hang" else remedy


AFTER_THE_WORK = "Acknowledge a job only after it is done, and let the queue hand out again what is not acknowledged."
FINISH_AT_THE_STOP = (
    "At its stop signal, let the worker finish its jobs within its stop_grace_period, or put them back into the queue."
)
IDEMPOTENT_JOBS = "A queue may hand out a job twice. Give what the job stores a unique key, such as the job's id."
RETRY_JOBS = f"Try a job again when it fails, with growing pauses. {AFTER_THE_WORK}"
REMEDIES = {
    "corrupt": "Keep SQLite's journal on (journal_mode=WAL or DELETE), and do not set synchronous=OFF.",
    "duplicate": "Let no proxy or client repeat a write by itself, or give each write an idempotency key.",
    "recovery": "Replace connections to {service} that have failed, and look its address up again for new ones.",
    "overload": "Bound the queue of waiting requests, and drop those whose clients have given up.",
    "invariant": "",
    "late": "",
    "hang": "Give calls to {service} a timeout, both for connecting and for the answer, and limit their retries.",
    "cache": "Treat an error of {service} like a miss.",
}
REMEDIES_WITHOUT_FAULT = {
    "loss": "Look for writes that overwrite each other, and for errors that are ignored.",
    "duplicate": "Store each write once. If the list shows two records of one write, narrow its 'items'.",
}
BY_CAUSE = {
    Cause.TAKES_NO_JOBS: "Give each job a timeout. Let the worker connect again after an error, or exit so that it is "
    "restarted.",
    Cause.STARTS_SLOWLY: "Shorten its start, or raise --recovery if that time is acceptable.",
}
BY_LOG = {
    r"host not found in upstream": "Let the proxy look names up while it runs: in nginx, a resolver and a variable.",
    r"(?i)already running|running already|\.(pid|lock)\b.*exists": "Hold a lock that the kernel frees, as with flock, "
    "or keep the file on a tmpfs.",
}
"""For a service that stays down, by a pattern for its log."""
DAMAGED_FILE = re.compile(r"(?i)corrupt|malformed|truncat|unexpected (end|eof)|EOFError|(decode|parse|syntax) ?error")


class Software(NamedTuple):
    """A known framework or proxy: how to recognize it in a service, and which settings are its timeouts."""

    program: str
    """A pattern for its image or its command."""
    variable: str
    timeouts: str
    is_proxy: bool = False
    gives_up: bool = False
    """Whether it has a timeout by default."""


SOFTWARE = {
    "Django": Software(
        r"django|manage\.py",
        "DJANGO_SETTINGS_MODULE",
        "connect_timeout in the OPTIONS of DATABASES, socket_timeout for Redis, and a limit for whole requests, "
        "such as uWSGI's harakiri or the --timeout of Gunicorn's sync workers",
    ),
    "Rails": Software(
        r"rails",
        "RAILS_ENV",
        "connect_timeout in database.yml, with read_timeout for MySQL, and the service_timeout of rack-timeout",
    ),
    "PHP": Software(
        r"php",
        "PHP_VERSION",
        "default_socket_timeout, mysqlnd.net_read_timeout or PHP-FPM's request_terminate_timeout; "
        "max_execution_time does not count waiting",
    ),
    "Traefik": Software(
        r"traefik",
        "TRAEFIK_PROVIDERS_DOCKER",
        "dialTimeout and responseHeaderTimeout in the forwardingTimeouts of its serversTransport",
        is_proxy=True,
    ),
    "nginx": Software(
        r"nginx|openresty",
        "NGINX_VERSION",
        "proxy_connect_timeout and proxy_read_timeout, or those of fastcgi_ or uwsgi_; each is 60 s by default",
        is_proxy=True,
        gives_up=True,
    ),
}
"""Frameworks first: an application's image may also have a proxy."""


def software_in(image: str, container: Container) -> str:
    """The key in ``SOFTWARE`` of what a container runs; empty for anything else."""
    # Later arguments may name other services.
    program = " ".join([image.rpartition("/")[2], *container.argv[:2]]).lower()
    for name, software in SOFTWARE.items():
        if re.search(rf"\b({software.program})(?![a-z])", program):
            return name
    # Second, because services often share their variables.
    return next((name for name, software in SOFTWARE.items() if software.variable in container.variables), "")


def _callers(case: Case, layout: Layout) -> dict[str, str]:
    """The callers of a service that requests hang on, each with its software if that is recognised."""
    callers = {caller for caller, name in layout.links if name == case.service}
    if case.experiment.caller:
        callers = {case.experiment.caller}
    software = {}
    for caller in sorted(callers & layout.services.keys()):
        name = layout.services[caller].software
        # What calls a store is the application behind the proxy in that container.
        is_hidden = name and SOFTWARE[name].is_proxy and layout.store_of(case.service)
        software[caller] = "" if is_hidden else name
    return software


def _timeout_settings(case: Case, layout: Layout) -> Iterator[str]:
    for caller, name in _callers(case, layout).items():
        if name:
            yield f"In {caller} ({name}), set {SOFTWARE[name].timeouts}."


def is_minor(case: Case, layout: Layout) -> bool:
    """Whether a finding is a hang of proxies alone, which by default give up after a minute."""
    software = _callers(case, layout).values()
    return case.kind == "hang" and bool(software) and all(name and SOFTWARE[name].gives_up for name in software)


def _for_down(case: Case) -> str:
    # Without a symptom of the service, it is a worker whose undone work has shown it.
    cause = case.symptom.trouble.cause if case.symptom and case.symptom.trouble else Cause.TAKES_NO_JOBS
    if cause in BY_CAUSE:
        return BY_CAUSE[cause]
    for pattern, remedy in BY_LOG.items():
        if re.search(pattern, case.log):
            return remedy
    is_disk_fault = case.experiment.service == case.service and case.experiment.fault in OF_THE_DISK
    if is_disk_fault and DAMAGED_FILE.search(case.log):
        return "Write a file under another name, sync it, and then rename it."
    if cause is Cause.NOT_RUNNING and not case.has_restart_policy:
        return f"Give {case.service} 'restart: unless-stopped', or let it wait for what it needs."
    return ""


def _for_unfinished(case: Case) -> str:
    if case.experiment.service != case.service:
        # A job that waits for ever looks like one that has failed, as long as other threads go on.
        return f"Give each job a timeout. {RETRY_JOBS}" if case.experiment.fault in SILENT else RETRY_JOBS
    return FINISH_AT_THE_STOP if case.experiment.fault == "restart" else AFTER_THE_WORK


def _for_loss(case: Case, layout: Layout) -> str:
    store, fault = layout.store_of(case.service), case.experiment.fault
    if fault == "disk-full":
        return "Check the result of each write, sync and close, and report an error if the disk is full."
    if fault in UNREACHABLE:
        return f"Report an error, or try again, if {case.service} does not confirm a write."
    if case.experiment == RECREATE:
        return "Store a write before acknowledging it, instead of keeping it in a buffer."
    if store is not None and store.persistence.unsafe:
        return ""  # the finding has the settings, and what the safe ones change
    if any(worker == case.service for worker, _ in layout.consumers):
        return AFTER_THE_WORK
    if store is not None:
        return (
            "Let the application wait until a write is in the store's journal on disk, and report an error otherwise."
        )
    if case.experiment.fault == "power-off":
        return _for_unsynced(case, layout)
    return "Store a write before acknowledging it, and report an error if that fails."


def _for_unsynced(case: Case, layout: Layout) -> str:
    disk = case.experiment.disk(layout)
    if disk is not None and disk.databases:
        # With a rollback journal and FULL, the journal's removal is not synced, and it undoes the last commit.
        return "In SQLite, set synchronous=EXTRA, or journal_mode=WAL with synchronous=FULL."
    return "Sync a file and its directory before acknowledging the write."


def _for_ephemeral(case: Case, layout: Layout) -> str:
    store = layout.store_of(case.service)
    paths = layout.undeclared.get(case.service)
    if store is not None and paths:
        return f"Mount a named volume at {paths[0]}."
    if store is not None:
        return "Its directory is on a volume. If the store names its data after the host, give it a fixed hostname."
    if paths:
        return f"Mount a named volume at {posixpath.dirname(paths[0])}, or move the file to one that is mounted."
    return "Keep the data on a named volume."
