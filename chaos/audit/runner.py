"""Plays experiments on a private copy as ordinary game days, and collects their evidence."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import chain
from pathlib import Path
from urllib.parse import urlsplit

from blackstart._shared.documents.variables import Variables
from blackstart.errors import Deviation, InputError, Interrupted
from blackstart.nodes import select
from chaos.audit import gaps, playbooks, sockets
from chaos.audit.copy.sandbox import Sandbox, each_container
from chaos.audit.discovery import Discovery, expected
from chaos.audit.gaps import Gap
from chaos.audit.model import Link, Traffic, role_of
from chaos.audit.observing import observe
from chaos.audit.routes import Observation, Request, usual_latencies
from chaos.audit.series import Experiment
from chaos.engine.game import GameDay
from chaos.engine.stop import StopRequest, signals
from chaos.engine.system import RunOptions
from chaos.machines.agent.host import HostError
from chaos.nemesis.lockout import why_locked
from chaos.planning.prepare import Prepared
from chaos.playbook.questions import ADDRESS, Question
from chaos.systems.external import file
from chaos.systems.external.resolve import prepare_external
from chaos.systems.external.system import ExternalSystem
from loadgen.clients.base import PASSWORD_VARIABLE
from reports.rundir import Event, RunDir


def targets_on(copy_id: str, path: Path) -> file.TargetFile:
    """Read a target file. Raises :class:`InputError` if its faults or its load could miss the copy."""
    written = file.load(path, Variables(os.environ, {playbooks.PROJECT_VARIABLE: copy_id}))
    if written.compose != copy_id or written.system:
        hint = f"Write 'compose: ${{{playbooks.PROJECT_VARIABLE}}}', and no 'system'."
        raise InputError(f"{path} does not name the private copy", hint=hint)
    if written.load and not (written.load.client or written.load.ports):
        raise InputError(f"{path}: its load could reach the original", hint="Give it 'ports', as init does.")
    probes = [node.health for node in written.nodes.values()]
    for role in written.roles.values():
        probes += [role.health, role.leader]
    _refuse_other_hosts(probes, str(path))
    return written


def _refuse_other_hosts(probes: Sequence[Question | None], source: str) -> None:
    for probe in probes:
        if probe is None or not probe.http:
            continue
        url = urlsplit(probe.http)
        if url.hostname != ADDRESS:
            hint = f"Write {ADDRESS} as its host, with the container's own port."
            raise InputError(f"{source}: a probe of {url.netloc} would not reach the copy", hint=hint)


class Runner:
    """Starts the copy and discovers its ``layout``. Playbooks and runs go below ``directory``."""

    def __init__(self, sandbox: Sandbox, traffic: Traffic, directory: Path, timeout_s: float) -> None:
        self.sandbox = sandbox
        self.directory = directory
        self.timeout_s = timeout_s
        self.discovery = Discovery(sandbox)
        sandbox.say("starting the copy")
        sandbox.start({})
        self.discovery.await_services()
        for _ in sandbox.project.services:  # a job, such as a migration, shows that it is one only by ending
            sandbox.say("looking at ports, data stores and connections")
            self.discovery.gaps.clear()
            self.layout = self.discovery.layout(traffic)
            baseline = self._baseline()
            if self.discovery.running().keys() == self.layout.services.keys():
                break
            self.discovery.await_services()
        self._learn(baseline)

    def _baseline(self) -> Observation:
        ports = set()
        for _, container in each_container(self.discovery.running()):
            ports.update(sockets.listening(container["State"]["Pid"]))
        self.sandbox.count_requests(ports)
        return self.play(Experiment("baseline"), 1.0)

    def _learn(self, baseline: Observation) -> None:
        """Add to the layout how the project behaves without a fault. Raises :class:`Deviation` if it does not work."""
        layout = self.layout
        usual_s = usual_latencies(baseline)
        requests = list(chain.from_iterable(baseline.requests.values()))
        why = _why_unwell(baseline)
        if not why and layout.traffic and not usual_s:
            why = _why_no_route_works(requests)
        if why:
            raise Deviation(f"the copy does not work even without a fault: {why}")
        layout.usual_s = dict(sorted(usual_s.items()))
        if requests:
            layout.availability = sum(not request.error for request in requests) / len(requests)
        layout.links = dict.fromkeys(self.discovery.connections(), 0.0) | dict(baseline.rates)
        if self.discovery.trials is not None:
            layout.write_links = self.discovery.trials.links_of_writes() & layout.links.keys()
        self.discovery.gaps += gaps.of_load(layout, expected(self.sandbox.project, layout.traffic).links)
        for route in sorted(baseline.requests.keys() - usual_s.keys()):
            _, _, path = route.partition(" ")
            self.discovery.gaps.append(Gap(f"route:{path}", f"{route} has errors even without a fault"))
        self.discovery.note_volumes(layout)

    def restart(self, commands: Mapping[str, Sequence[str]] | None = None) -> None:
        """Replace the copy's containers and data."""
        self.sandbox.say("starting the copy afresh")
        self.sandbox.start(commands or {})
        self.discovery.await_services(self.layout)
        self.discovery.await_routes(self.layout.traffic)

    def files(self, experiment: Experiment) -> tuple[Path, Path]:
        """The experiment's playbook and target file."""
        playbook, targets = playbooks.file_names(experiment)
        folder = self.directory / "playbooks"
        return folder / playbook, folder / targets

    def prepare(self, playbook: str, targets: Path) -> Prepared:
        """Plan a game day on the copy, and give its client the store's password. Raises :class:`InputError`."""
        written = targets_on(self.sandbox.id, targets)
        prepared = prepare_external(playbook, targets, values=[f"{playbooks.PROJECT_VARIABLE}={self.sandbox.id}"])
        _refuse_other_hosts(prepared.playbook.steady_state_hypothesis.probes, playbook)
        if written.load is not None:
            self._set_password({node.role for node in select(written.load.select, prepared.plan.nodes)})
        self.sandbox.sync()
        return prepared

    def _set_password(self, roles_under_load: set[str]) -> None:
        for name, service in self.layout.services.items():
            if service.store and role_of(name) in roles_under_load:
                os.environ[PASSWORD_VARIABLE] = service.store.password

    def redact(self, run: RunDir) -> None:
        for log in run.nodes.glob("*.err"):
            log.write_text(self.sandbox.project.redact(log.read_text(errors="replace")))

    def play(self, experiment: Experiment, recovery_s: float, after_s: float = playbooks.AFTER_S) -> Observation:
        """Play an experiment once. Raises :class:`Interrupted` if the user has stopped it."""
        if why := why_locked():
            raise Interrupted(why)
        playbook, targets = self._write_files(experiment, recovery_s, after_s)
        try:
            prepared = self.prepare(str(playbook), targets)
        except (InputError, HostError) as error:
            return Observation(trouble=" ".join(str(error).split()))
        counts: list[tuple[float, Counter[Link]]] = []

        def count(event: Event) -> None:
            if _begins_or_ends_counting(experiment, event):
                counts.append((event["t"], self.sandbox.requests()))

        stop = StopRequest()
        options = RunOptions(out=self.directory / "runs")
        with signals(stop):
            game = GameDay(prepared, options, stop, count, ExternalSystem(prepared, stop))
            verdict = game.play()
        self.redact(game.run)
        if stop.ended == "interrupted":
            raise Interrupted(stop.reason)
        if stop.hurry.is_set():
            raise Interrupted("")
        seen = observe(game, verdict, self.sandbox, self.layout)
        if len(counts) == 2:
            (began_s, before), (ended_s, after) = counts
            seen.rates = {link: (after[link] - before[link]) / (ended_s - began_s) for link in after}
        return seen

    def _write_files(self, experiment: Experiment, recovery_s: float, after_s: float) -> tuple[Path, Path]:
        playbook, targets = self.files(experiment)
        playbook.parent.mkdir(exist_ok=True)
        for name, text in self.layout.traffic.journeys.items():
            playbook.with_name(name).write_text(text, encoding="utf-8")
        document = playbooks.playbook(experiment, self.layout, self.timeout_s, recovery_s, after_s)
        playbook.write_text(playbooks.as_yaml(document), encoding="utf-8")
        project = f"compose: ${{{playbooks.PROJECT_VARIABLE}}}\n"
        document = playbooks.target_file(experiment, self.layout, self.timeout_s)
        targets.write_text(project + playbooks.as_yaml(document), encoding="utf-8")
        return playbook, targets


def _begins_or_ends_counting(experiment: Experiment, event: Event) -> bool:
    """Whether to read the counters of packets: around the baseline's last phase, or a fault that can cause retries."""
    if experiment.fault == "baseline":
        return event.get("phase") in ("method", "steady-after") and event["state"] == "end"
    return experiment.fault in ("pause", "reset") and event.get("state") in ("injected", "healing")


def _why_unwell(baseline: Observation) -> str:
    if baseline.trouble:
        return baseline.trouble
    for name, why in baseline.down.items():
        return f"{name}: {why}"
    if baseline.journey is not None and baseline.journey.result != "ok":
        return baseline.journey.why
    return ""


def _why_no_route_works(requests: Sequence[Request]) -> str:
    for request in requests:
        if request.error:
            return f"requests fail: {request.error}"
    return "the load sent no request"
