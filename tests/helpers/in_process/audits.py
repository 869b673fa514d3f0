"""An audit of a small shop, on made-up evidence."""

import math
from contextlib import nullcontext, suppress
from pathlib import Path
from types import SimpleNamespace

from chaos.audit.auditing.auditor import Auditor
from chaos.audit.auditing.scheduler import Turns
from chaos.audit.copy.container import RUNNING, Container
from chaos.audit.copy.project import Project
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.discovery.description import describe
from chaos.audit.judging.observation import Host, Observation, Services
from chaos.audit.model.layout import Layout, Service, Store, Traffic
from chaos.audit.planning.series import Experiment
from chaos.audit.playing.cloning import Origin
from chaos.engine.stop import StopRequest
from chaos.systems.troubles import Cause, Trouble
from reports.judges.audit import Audit
from reports.judges.harm.baseline import Request


def baseline_of(*routes, took_s=0.01):
    """Six seconds in which each route is requested five times a second, and always works."""
    return {route: [Request(fifths / 5, took_s, None) for fifths in range(30)] for route in routes}


LAYOUT = Layout(
    {
        "client": Service(port=80),
        "db": Service(store=Store("postgres", False, "/pg", {}, "hunter2")),
        "redis": Service(store=Store("redis", True, "/data", {})),
    },
    Traffic({8080: ("client", 80)}, ("http://localhost:8080/",)),
    {("client", "db"): 5.0, ("client", "redis"): 5.0},
    baseline_of("GET /"),
)
OK, ERROR, HANG, SLOW = (0.01, None), (0.01, "HTTP 500"), (10.0, "no answer"), (2.0, None)
PAUSE, CRASH, CUT_POWER = (
    Experiment("pause", "db"),
    Experiment("crash", "db"),
    Experiment("power-off", "db", writes=True),
)
DEAD, UNHEALTHY = Trouble(Cause.NOT_RUNNING, "it is not running"), Trouble(Cause.CHECK_FAILS, "unhealthy")
SLOW_CHECK = Trouble(Cause.CHECK_TIMES_OUT, "its last health check took more than 1 s")
QUIET, CROWDED = Host(), Host(crowded=True, crowded_at_the_end=True)
BUSY, BUSY_EARLIER = Host(busy_at_the_end=True, busy_while_recovering=True), Host(busy_while_recovering=True)


def down(**troubles):
    return Services(down=troubles)


def back_at(at_s, **troubles):
    """db is healthy again at a time of the run. If ``seen`` has ended by then, it was down when its time was up."""
    if at_s <= 72:
        return Services(changes={"db": [(0, False), (at_s, True)]}, down=troubles)
    return Services(down={"db": UNHEALTHY} | troubles, returned_s={"db": at_s})


def container(service, status=RUNNING, **settings):
    return Container(id=service, service=service, status=status, **settings)


def sandbox_with(*containers, project=None, **methods):
    """A private copy that has the interface's own methods, and of the abstract ones only ``methods``."""
    by_service = {one.service: [one] for one in containers}
    unwritten = dict.fromkeys(Sandbox.__abstractmethods__)
    kind = type("PartialSandbox", (Sandbox,), unwritten)
    sandbox = kind("bs0", project or Project("shop", Path(), {"services": {}}), lambda text: None, StopRequest())
    vars(sandbox).update({"containers": lambda: by_service} | methods)
    return sandbox


def seen(during=OK, after=OK, first=None, **more):
    """A fault from 0 s to 12 s, and a minute after it."""
    results = {at: (first or during) if at == 0 else during if at < 12 else after for at in range(72)}
    requests = [Request(at, *result) for at, result in results.items() if result]
    return Observation("run", healing_s=12, ended_s=72, requests={"GET /": requests}, **more)


def audit_of(experiment, play, accepted=(), layout=LAYOUT, stop=None, turns=None):
    """The result of one experiment whose evidence comes from ``play(experiment, recovery_s, after_s)``."""
    return audit_of_series([experiment], play, accepted, layout, stop, turns)


def audit_of_series(experiments, play, accepted=(), layout=LAYOUT, stop=None, turns=None, mark_dirty=lambda: None):
    project = Project("shop", Path(), {"services": {name: {} for name in layout.services}})
    runner = SimpleNamespace(
        layout=layout,
        timeout_s=10,
        directory=Path(),
        is_dirty=False,
        mark_dirty=mark_dirty,
        origin=Origin(),
        sandbox=SimpleNamespace(say=lambda text: None, project=project),
        play=lambda *arguments, set_busy=None: play(*arguments),
        add_log_files=lambda seen: None,
        works=lambda: True,
        files=lambda _: (Path("a"), Path("b")),
    )
    result = Audit(project="shop", accepted=list(accepted))
    describe(result, layout, project)
    with suppress(KeyboardInterrupt) if stop else nullcontext():
        auditor = Auditor(runner, result, 60, lambda finding: None, turns or Turns())
        for examined in filter(None, map(auditor.examine, experiments)):
            auditor.close_gaps(examined, math.inf)
    result.conclude(stop)
    return result


def audited(experiment, *evidence, accepted=(), layout=LAYOUT, turns=None):
    """The result if the plays yield this evidence, all of which must be asked for."""
    left = list(evidence)
    result = audit_of(experiment, lambda *_: left.pop(0), accepted, layout, turns=turns)
    assert not left
    return result
