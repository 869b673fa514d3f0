"""Plays experiments on a private copy as ordinary game days, and collects their evidence."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from blackstart._shared.documents.variables import Variables
from blackstart.errors import Deviation, InputError, Interrupted
from blackstart.nodes import select
from chaos.audit import gaps, playbooks, sockets
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.discovery import Discovery, expected
from chaos.audit.gaps import Gap
from chaos.audit.model import Link, Traffic, role_of
from chaos.audit.routes import TAIL_S, Observation, Request, usual_latencies
from chaos.audit.series import Experiment
from chaos.engine.game import GameDay
from chaos.engine.stop import StopRequest, signals
from chaos.engine.system import RunOptions
from chaos.machines.agent.host import HostError
from chaos.nemesis.lockout import why_locked
from chaos.planning.prepare import Prepared
from chaos.playbook.questions import ADDRESS, Question
from chaos.systems.external import file
from chaos.systems.external.aftermath import RECOVERED
from chaos.systems.external.resolve import prepare_external
from chaos.systems.external.system import ExternalSystem
from loadgen.clients import PASSWORD_VARIABLE
from loadgen.custom.recorder import UNANSWERED
from reports.audit.result import Writes
from reports.judge import gather
from reports.pressure import HostPressure
from reports.rundir import RunDir, Verdict
from reports.rundir.history import REQUEST


def targets_on(copy_id: str, path: Path) -> file.TargetFile:
    """Read a target file. Raises :class:`InputError` if its faults or its load could miss the copy."""
    written = file.load(path, Variables(os.environ, {playbooks.PROJECT_VARIABLE: copy_id}))
    if written.compose != copy_id or written.system:
        hint = f"Write 'compose: ${{{playbooks.PROJECT_VARIABLE}}}', and no 'system'."
        raise InputError(f"{path} does not name the private copy", hint=hint)
    if written.load and not (written.load.client or written.load.ports):
        raise InputError(f"{path}: its load could reach the original", hint="Give it 'ports', as init does.")
    probes = [it.health for it in (*written.nodes.values(), *written.roles.values())]
    _refuse_other_hosts([*probes, *(role.leader for role in written.roles.values())], str(path))
    return written


def _refuse_other_hosts(probes: Sequence[Question | None], source: str) -> None:
    for url in (it.http for it in probes if it and it.http):
        if urlsplit(url).hostname != ADDRESS:
            hint = f"Write {ADDRESS} as its host, with the container's own port."
            raise InputError(f"{source}: a probe of {urlsplit(url).netloc} would not reach the copy", hint=hint)


class Runner:
    """Starts the copy and discovers its ``layout``. Playbooks and runs go below ``directory``."""

    def __init__(self, sandbox: Sandbox, traffic: Traffic, directory: Path, timeout_s: float) -> None:
        self.sandbox, self.directory, self.timeout_s = sandbox, directory, timeout_s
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
        pids = [it["State"]["Pid"] for each in self.discovery.running().values() for it in each]
        self.sandbox.count_requests({port for pid in pids for port in sockets.listening(pid)})
        return self.play(Experiment("baseline"), 1.0)

    def _learn(self, baseline: Observation) -> None:
        layout, usual_s = self.layout, usual_latencies(baseline)
        requests = [it for each in baseline.requests.values() for it in each]
        if baseline.trouble or baseline.down or (layout.traffic and not usual_s):
            errors = (f"requests fail: {it.error}" for it in requests if it.error)
            down = (f"{name}: {why}" for name, why in baseline.down.items())
            why = baseline.trouble or next(down, "") or next(errors, "the load sent no request")
            raise Deviation(f"the copy does not work even without a fault: {why}")
        layout.usual_s = dict(sorted(usual_s.items()))
        layout.availability = sum(not it.error for it in requests) / len(requests) if requests else 1.0
        layout.links = dict.fromkeys(self.discovery.connections(), 0.0) | dict(baseline.rates)
        self.discovery.gaps += gaps.of_load(layout, expected(self.sandbox.project, layout.traffic).links)
        for route in sorted(baseline.requests.keys() - usual_s.keys()):
            self.discovery.gaps.append(
                Gap(f"route:{route.partition(' ')[2]}", f"{route} has errors even without a fault")
            )
        self.discovery.note_volumes(layout)

    def restart(self, commands: Mapping[str, Sequence[str]] | None = None) -> None:
        """Replace the copy's containers and data."""
        self.sandbox.say("starting the copy afresh")
        self.sandbox.start(commands or {})
        self.discovery.await_services(self.layout)
        self.discovery.await_routes(self.layout.traffic)

    def files(self, experiment: Experiment) -> tuple[Path, Path]:
        """The experiment's playbook and target file."""
        playbook, targets = (self.directory / "playbooks" / name for name in playbooks.file_names(experiment))
        return playbook, targets

    def prepare(self, playbook: str, targets: Path) -> Prepared:
        """Plan a game day on the copy, and give its client the store's password. Raises :class:`InputError`."""
        written = targets_on(self.sandbox.id, targets)
        prepared = prepare_external(playbook, targets, values=[f"{playbooks.PROJECT_VARIABLE}={self.sandbox.id}"])
        _refuse_other_hosts(prepared.playbook.steady_state_hypothesis.probes, playbook)
        roles = {it.role for it in select(written.load.select, prepared.plan.nodes)} if written.load else set()
        for name, service in self.layout.services.items():
            if service.store and role_of(name) in roles:
                os.environ[PASSWORD_VARIABLE] = service.store.password
        self.sandbox.sync()
        return prepared

    def redact(self, run: RunDir) -> None:
        for log in run.nodes.glob("*.err"):
            log.write_text(self.sandbox.project.redact(log.read_text(errors="replace")))

    def play(self, experiment: Experiment, recovery_s: float, after_s: float = playbooks.AFTER_S) -> Observation:
        if why := why_locked():
            raise Interrupted(why)
        playbook, targets = self.files(experiment)
        playbook.parent.mkdir(exist_ok=True)
        document = playbooks.playbook(experiment, self.layout, self.timeout_s, recovery_s, after_s)
        playbook.write_text(playbooks.as_yaml(document), encoding="utf-8")
        document = playbooks.target_file(experiment, self.layout, self.timeout_s)
        targets.write_text(
            f"compose: ${{{playbooks.PROJECT_VARIABLE}}}\n{playbooks.as_yaml(document)}", encoding="utf-8"
        )
        counts: list[tuple[float, Counter[Link]]] = []

        def count(event: dict[str, Any]) -> None:
            if experiment.fault == "baseline":
                due = event.get("phase") in ("method", "steady-after") and event["state"] == "end"
            else:
                due = experiment.fault in ("pause", "reset") and event.get("state") in ("injected", "healing")
            if due:
                counts.append((event["t"], self.sandbox.requests()))

        try:
            prepared, stop = self.prepare(str(playbook), targets), StopRequest()
        except (InputError, HostError) as error:
            return Observation(trouble=" ".join(str(error).split()))
        with signals(stop):
            game = GameDay(
                prepared, RunOptions(out=self.directory / "runs"), stop, count, ExternalSystem(prepared, stop)
            )
            verdict = game.play()
        self.redact(game.run)
        if stop.ended == "interrupted" or stop.hurry.is_set():
            raise Interrupted(stop.reason if stop.ended == "interrupted" else "")
        seen = self._observe(game, verdict)
        if len(counts) == 2:
            (began_s, before), (ended_s, after) = counts
            seen.rates = {link: (after[link] - before[link]) / (ended_s - began_s) for link in after}
        return seen

    def _observe(self, game: GameDay, verdict: Verdict) -> Observation:
        evidence, checks = gather(game.run), {check.name: check for check in verdict.checks}
        redact = self.sandbox.project.redact

        def times(event: str, state: str, **more: str) -> list[float]:
            return [it["t"] for it in evidence.events if {"event": event, "state": state, **more}.items() <= it.items()]

        doubts = [game.stop.reason] if game.stop.requested else []
        doubts += [f"the fault is {it.effect}: {it.detail}" for it in verdict.faults if it.effect != "confirmed"]
        doubts += ["the history of the load is damaged"] if evidence.history.problems else []
        seen = Observation(f"runs/{game.run.path.name}", redact(next(iter(doubts), "")))
        if doubts:
            return seen
        seen.injected_s = min(times("fault", "injected"), default=0.0)
        seen.healing_s = max(times("fault", "healing"), default=0.0)
        seen.healthy_s, seen.ended_s = max(times("node", "up")), max(times("phase", "end", phase="steady-after"))
        seen.busy_host = HostPressure(evidence.host).covers((seen.ended_s - TAIL_S, seen.ended_s))
        for it in sorted((it for it in evidence.load if it.op == REQUEST), key=lambda it: it.intended_ns):
            sent_s, took_s = (it.intended_ns - evidence.start_ns) / 1e9, (it.answered_ns - it.intended_ns) / 1e9
            error = None if it.outcome == "ok" else redact(it.error or UNANSWERED)
            seen.requests.setdefault(it.key.partition("?")[0], []).append(Request(sent_s, took_s, error))
        by_role = {role_of(name): name for name in self.layout.services}
        services = {node.name: by_role[node.role] for node in game.plan.nodes}
        for node, _, why in (it["what"].partition(": ") for it in checks[RECOVERED].findings):
            seen.down[services[node]] = why
        if any(it.get("name") == "writable" and not it["ok"] for it in evidence.events):
            seen.down = dict.fromkeys(services.values(), "it takes no writes") | seen.down
        seen.logs = {name: self.sandbox.log_tail(name, 3) for name in seen.down}
        if (durability := checks["durability"]).result in ("ok", "failed"):
            seen.writes = Writes(durability.looked_at, durability.found, durability.lost_s)
        return seen
