"""Plays experiments on a private copy as ordinary game days, and collects their evidence."""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from pathlib import Path

from blackstart._shared.files import replace_file
from blackstart.errors import Deviation, InputError, Interrupted
from blackstart.nodes import select
from chaos.audit.copy.container import each_container
from chaos.audit.copy.sandbox import Sandbox, Template
from chaos.audit.copy.startup import PATIENCE_S, Startup, usual_recovery_s
from chaos.audit.data.aftermath import Aftermath
from chaos.audit.data.files import databases_in
from chaos.audit.data.integrity import Integrity, damage_in, integrity_of
from chaos.audit.data.log_files import LogFiles
from chaos.audit.data.volumes import DATABASES_MAX
from chaos.audit.data.workers import ASKS_WITHIN_S, Workers
from chaos.audit.judging.analysis import ending_of
from chaos.audit.judging.observation import Observation, Services
from chaos.audit.load.journeys import Trials
from chaos.audit.load.requesting import await_load, await_urls, errors_at, redirects_at
from chaos.audit.load.traffic import journeys_as_in
from chaos.audit.load.watching import LoadWatch
from chaos.audit.model.layout import Layout, Link, Traffic, role_of
from chaos.audit.model.rehearsals import Rehearsals
from chaos.audit.model.times import Times
from chaos.audit.planning import playbooks
from chaos.audit.planning.effects import may_repeat_work
from chaos.audit.planning.series import RECREATE, Experiment
from chaos.audit.playing.cloning import Origin
from chaos.audit.playing.evidence import observe
from chaos.audit.playing.listener import Listener, SetBusy
from chaos.audit.playing.recreation import Recreation
from chaos.audit.playing.targets import refuse_other_hosts, targets_on
from chaos.audit.rehearsals.rehearsal import Rehearsal, Setting
from chaos.audit.rehearsals.restore import Restore
from chaos.audit.rehearsals.steps import refuse_steps_without_shell
from chaos.audit.rehearsals.upgrade import Upgrade
from chaos.audit.restarts import CHECK_S, Restarts, troubles_of
from chaos.engine.game import GameDay
from chaos.engine.stop import StopRequest, following, signals
from chaos.engine.system import RunOptions
from chaos.machines.agent.host import HostError
from chaos.machines.errors import RuntimeFailed
from chaos.nemesis.lockout import why_locked
from chaos.planning.prepare import Prepared
from chaos.playbook.rehearsals import ON_A_COPY
from chaos.systems.resolve import prepare_external
from chaos.systems.subject import ResolvedTargets
from chaos.systems.system import ExternalSystem
from chaos.systems.troubles import Cause
from loadgen.journey.trial import Trial
from loadgen.urls import routes_of
from reports.judges.harm.course import State
from reports.judges.words.rehearsals import RESTORE_BACKUP, UPGRADE
from reports.rundir.clock import boot_s

PROBES = 3
NOT_OF_A_START = (Cause.TAKES_NO_JOBS, Cause.TAKES_NO_WRITES, Cause.CHECK_TIMES_OUT)
"""The troubles that the end of a slow start would not be seen to mend."""


class Runner:
    """Plays experiments as game days on one private copy.

    Playbooks and runs go below ``directory``, which several runners may share.
    """

    def __init__(self, sandbox: Sandbox, directory: Path, timeout_s: float, newer: Layout | None = None) -> None:
        """If the copy is in its older release, ``newer`` is the layout of the working tree."""
        self._newer = newer
        self._release = sandbox.older if newer and sandbox.older else sandbox.newer
        self.sandbox = sandbox
        self.directory = directory
        self.timeout_s = timeout_s
        self.layout = Layout({}, Traffic())
        """From discovery, on this copy or another."""
        self._waves: list[list[str]] = []
        self.origin = Origin(copies={sandbox.id}, is_given_up=newer is not None)
        self.times = Times()
        self.start_s = 0.0
        """How long the copy's latest start from nothing took."""
        self.is_fresh = False
        """Whether the copy was restarted, and nothing has been played on it since."""
        self.is_clone = False
        self.is_dirty = False
        """Whether it must be started afresh before anything more is played."""
        self._log_files: LogFiles | None = None

    def on_another(self, sandbox: Sandbox) -> Runner:
        """A runner of another copy of the same project, which has not been started."""
        other = Runner(sandbox, self.directory, self.timeout_s)
        other.layout, other.origin, other.times, other.start_s = self.layout, self.origin, self.times, self.start_s
        self.origin.copies.add(sandbox.id)
        return other

    # Starting the copy.

    def start(self, commands: Mapping[str, Sequence[str]] | None = None) -> Startup:
        """Start the copy with new containers and empty volumes, and with other ``commands`` for some services."""
        self._reset(commands, None)
        startup = Startup(self.sandbox, self.layout if self.layout.services else None, is_first=True)
        startup.run()
        self._waves, self.start_s = startup.waves, startup.took_s
        return startup

    def _reset(self, commands: Mapping[str, Sequence[str]] | None, template: Template | None) -> None:
        self.sandbox.use(self._release)  # a restore has left it without some of its files
        self.sandbox.reset(commands or {}, template=template)
        self.is_clone = template is not None

    def keep_template(self) -> None:
        """Stop the copy, which has been started and set up, and have all fresh starts begin with its data."""
        self.sandbox.say("keeping the copy's disks, to start clones from them")
        self.mark_dirty()
        try:
            self.origin.take_from(self.sandbox, self._waves)
        except (HostError, RuntimeFailed) as error:  # such as a lack of space
            self._give_up_clones(str(error))

    def restart(self, commands: Mapping[str, Sequence[str]] | None = None) -> None:
        """Start the copy afresh, as a clone if that works, and wait until it works as the layout has it."""
        began_s = boot_s()
        if self.origin.awaits_template:
            self._start_from_nothing(None)
            self.keep_template()
        if not self._start_clone(commands):
            self._start_from_nothing(commands)
        self.is_fresh, self.is_dirty = True, False
        self.times.fresh_starts_s.append(boot_s() - began_s)

    def _start_from_nothing(self, commands: Mapping[str, Sequence[str]] | None) -> None:
        self.start(commands)
        await_load(self.sandbox, self.layout.traffic)
        self.idle_workers(PATIENCE_S)

    def _start_clone(self, commands: Mapping[str, Sequence[str]] | None) -> bool:
        """Returns whether there is a template, and its clone works."""
        template = self.origin.template
        if template is None:
            return False
        startup = Startup(self.sandbox, self.layout, self.origin.services)
        startup.patience_s = usual_recovery_s(self.start_s)
        # Only time shows that a service works which neither listens nor has a health check.
        if self.origin.is_proven or all(one.port or one.has_health_check for one in self.layout.services.values()):
            startup.stable_s = 0.0
        try:
            self._reset(commands, template)
            startup.run()
            self._require_as_discovered()
        except (Deviation, HostError) as error:
            self._give_up_clones(str(error).partition("\n")[0])
            return False
        self._waves, self.origin.is_proven = startup.waves, True
        return True

    def _require_as_discovered(self) -> None:
        """A clone lacks what a first start or a setup has written outside the volumes. Raises :class:`Deviation`."""
        traffic = self.layout.traffic
        await_load(self.sandbox, replace(traffic, urls=()))
        self.proven_journeys()
        wrong = await_urls(self.sandbox, traffic, traffic.urls) or redirects_at(
            self.sandbox, traffic, self.layout.pages
        )
        if wrong:
            raise Deviation(f"a route answers differently: {next(iter(wrong.values()))}")
        if ended := self.layout.services.keys() - self.sandbox.running().keys():
            raise Deviation(f"{min(ended)} has ended")
        if idle := self.idle_workers(PATIENCE_S):
            worker, queue = min(idle)
            raise Deviation(f"{worker} takes no jobs from {queue}")

    def _give_up_clones(self, why: str) -> None:
        self.origin.give_up()
        self.sandbox.say(self.sandbox.project.redact(f"clones do not work, so each copy starts from nothing: {why}"))

    def mark_dirty(self) -> None:
        self.is_fresh, self.is_dirty = False, True

    def make_usable(self) -> None:
        """Start the copy afresh if it is dirty."""
        if self.is_dirty:
            self.sandbox.say("starting the copy afresh")
            self.restart()

    def make_fresh(self) -> None:
        """Start the copy afresh, unless nothing has been played on it."""
        if not self.is_fresh:
            self.mark_dirty()
        self.make_usable()

    # Looking at the copy.

    @property
    def restarts(self) -> Restarts:
        return Restarts(self.sandbox, self.layout, usual_recovery_s(self.start_s))

    def proven_journeys(self) -> list[Trial]:
        """The journeys, set up on this copy to be played from this process. Raises :class:`Deviation`."""
        trials = Trials(self.sandbox, self.layout.traffic, self.timeout_s)
        trials.proven(replace(self.layout.traffic, generated={}), [])
        return trials.journeys

    def idle_workers(self, patience_s: float) -> set[Link]:
        return Workers(self.sandbox, self.layout).idle_after(patience_s)

    def works(self) -> bool:
        """Whether the copy seems well, after a play that has not looked at all of it.

        Only the next game day can try journeys or a locustfile.
        """
        running = self.sandbox.running()
        if running.keys() != self.layout.services.keys():
            return False
        if self.restarts.troubles(running, CHECK_S):
            return False
        traffic = self.layout.traffic
        # Several times, since each connection of a pool may have to fail once.
        if any(errors_at(self.sandbox, traffic, traffic.urls) for _ in range(PROBES)):
            return False
        if redirects_at(self.sandbox, traffic, self.layout.pages):
            return False
        return not self.idle_workers(ASKS_WITHIN_S)

    # Playing.

    def files(self, experiment: Experiment) -> tuple[Path, Path]:
        """The experiment's playbook and target file."""
        playbook, targets = playbooks.file_names(experiment, self.layout)
        folder = self.directory / "playbooks"
        return folder / playbook, folder / targets

    def prepare(
        self, playbook: str, targets: Path, seed: int | None = None, values: Sequence[str] = ()
    ) -> tuple[Prepared, str | None]:
        """Plan a game day on the copy. Returns it with the password for its client. Raises :class:`InputError`."""
        written = targets_on(self.sandbox.id, targets, values)
        values = [*values, f"{playbooks.PROJECT_VARIABLE}={self.sandbox.id}"]
        prepared = prepare_external(
            playbook, targets, seed=seed, values=values, on_copy=True, access=self.sandbox.access
        )
        prepared = replace(prepared, copy_options=self.sandbox.options)
        refuse_other_hosts(prepared.playbook.steady_state_hypothesis.probes, playbook)
        self.sandbox.sync()
        if written.load is None:
            return prepared, None
        under_load = select(written.load.select, prepared.plan.nodes)
        services = {written.nodes[node.name].service or "" for node in under_load if node.name in written.nodes}
        names = {name for node in under_load for name in (node.name, node.role)}
        return prepared, self._password_of(names | set(map(role_of, filter(None, services))))

    def _password_of(self, roles_under_load: set[str]) -> str | None:
        for name, service in self.layout.services.items():
            # Of a replicated store, only some nodes may take the write that proves a login.
            if service.store and service.store.settings is not None and role_of(name) in roles_under_load:
                return service.store.password
        return None

    def system(self, prepared: Prepared, stop: StopRequest, password: str | None) -> ExternalSystem:
        project = self.sandbox.project
        system = ExternalSystem(prepared, stop, password, project.secrets - project.services.keys())
        system.about = replace(system.about, copies=self.origin.copies)
        if self.layout.callers_and_caches:
            system.restart_callers = self.restarts.restart_recovered_callers
        for action in prepared.plan.actions:
            if action.kind in ON_A_COPY:
                system.rehearsals[action.kind] = self._rehearsal(action.kind, prepared)
        return system

    def _rehearsal(self, kind: str, prepared: Prepared) -> Rehearsal:
        """Raises :class:`InputError`."""
        assert isinstance(prepared.subject, ResolvedTargets)
        traffic = journeys_as_in(prepared.subject.targets, prepared.topology_path.parent, self.sandbox.project)
        if updates := traffic.journeys.keys() - traffic.creating_journeys().keys():
            raise InputError(f"{kind} cannot be judged by {min(updates)}, whose next write would hide a loss")
        procedure = Rehearsals.of(prepared.playbook).backup
        recovery_s = prepared.playbook.steady_state_hypothesis.within or usual_recovery_s(self.start_s)
        setting = Setting(self.sandbox, self.layout, traffic, self.timeout_s, recovery_s)
        if kind == RESTORE_BACKUP and procedure is not None and self.sandbox.newer.copy.backup:
            refuse_steps_without_shell(self.sandbox, procedure)
            return Restore(setting, procedure)
        if kind == UPGRADE and self._newer is not None:
            return Upgrade(setting, self._newer)
        raise InputError(f"the private copy was not prepared for {kind}", hint="Name the playbook's file, not a pipe.")

    def play(
        self,
        experiment: Experiment,
        recovery_s: float,
        after_s: float = playbooks.AFTER_S,
        set_busy: SetBusy = lambda is_busy: None,
    ) -> Observation:
        """Play an experiment once. Raises :class:`Interrupted` if the user has stopped it."""
        if why := why_locked():
            raise Interrupted(why)
        self.sandbox.sleep(0)
        is_first, self.is_fresh = self.is_fresh, False
        # Or this fault would be blamed for what an earlier one has done.
        if not experiment.uses_client(self.layout) and (idle := self.idle_workers(ASKS_WITHIN_S)):
            worker, queue = min(idle)
            return Observation(trouble=f"{worker} takes no jobs from {queue} even before the fault", is_first=is_first)
        self._log_files = LogFiles(self.sandbox, self.layout)
        # What the check finds before the fault, it cannot blame on the fault.
        databases = self._databases_struck_by(experiment)
        before = self._integrity_of(databases, experiment.service)
        if experiment == RECREATE:
            seen = Recreation(self.sandbox, self.layout, self._waves, self.restarts, self.timeout_s).play()
        else:
            seen = self._play_game_day(experiment, recovery_s, after_s, set_busy)
        if seen.healing_s:
            self.times.faults_s.append(seen.healing_s - seen.injected_s)
        seen.is_first, seen.is_on_a_clone = is_first, self.is_clone
        if not seen.trouble:
            after = self._integrity_of(before.intact, experiment.service)
            seen.stored.intact, seen.stored.corrupt = after.intact, after.damaged
            if doubts := before.doubts() + after.unchecked:
                seen.stored.doubts[f"corrupt:{experiment.service}"] = doubts[0]
        return seen

    def unclean_stops(self) -> list[str]:
        """The services that do not end at their stop signal. Those that nothing has stopped yet are stopped now."""
        running = each_container(self.sandbox.running())
        self.sandbox.stop_containers(
            [container for container in running if container.service not in self.sandbox.stops]
        )
        return sorted(name for name, was_killed in self.sandbox.stops.items() if was_killed)

    def add_log_files(self, seen: Observation) -> None:
        """Add to the evidence of the latest play what services have written to log files meanwhile."""
        for name, text in self._log_files.added() if self._log_files else ():
            seen.logs[name] = f"{seen.logs.get(name, '')}\n{text}"

    def _play_game_day(
        self, experiment: Experiment, recovery_s: float, after_s: float, set_busy: SetBusy
    ) -> Observation:
        playbook, targets = self._write_files(experiment, recovery_s, after_s)
        try:
            prepared, password = self.prepare(str(playbook), targets)
        except (InputError, HostError) as error:
            return Observation(trouble=" ".join(str(error).split()))
        stop = StopRequest()
        options = RunOptions(out=self.directory / "runs")
        aftermath = Aftermath(self.sandbox, self.layout, recovery_s, lambda: game.beyond_recovery.set())
        listener = Listener(self.sandbox, self.layout, experiment, aftermath, set_busy)
        # Only the main thread can have signals. It passes them on to the others.
        in_main_thread = threading.current_thread() is threading.main_thread()
        try:
            with signals(stop, at_once=True) if in_main_thread else following(self.sandbox.stop, stop):
                system = self.system(prepared, stop, password)
                system.is_set_up = self.sandbox.is_set_up
                system.may_repeat_work = may_repeat_work(experiment, self.layout)
                if system.restart_callers is not None:
                    system.restart_callers = partial(listener.look_and_restart, system.restart_callers)
                game = GameDay(prepared, options, stop, listener.hear, system)
                load = cache(lambda: LoadWatch(game.run))  # the game has its run only once it plays
                game.is_also_steady = lambda: listener.have_routes_recovered(load())
                verdict = game.play()
            if stop.ended == "interrupted" or stop.hurry.is_set():
                raise Interrupted(stop.reason)
            seen = observe(game, verdict, self.sandbox.project.redact, self.layout)
            if seen.has_not_begun:
                self.sandbox.is_set_up = False  # the setup's commands may be needed again
            if not seen.trouble:
                aftermath.add_to(seen.services)
                seen.trouble = seen.services.unobservable
        finally:
            aftermath.abandon()
        seen.rates = listener.rates()
        if seen.host.busy_at_the_end:
            seen.answers_without_load = self._answers_again(experiment, seen, listener.errors_without_load)
        if seen.host.crowded and seen.host.busy_while_recovering and not seen.services.is_final:
            self._await_slow_starts(seen.services, recovery_s, game.clock.now)
        return seen

    def _await_slow_starts(self, services: Services, patience_s: float, now: Callable[[], float]) -> None:
        """On a crowded host, a service that is down may only be starting. Note when each comes back after all."""
        down = [name for name, trouble in services.down.items() if trouble.cause not in NOT_OF_A_START]
        starting = {name: self._processes_of(name) for name in down if self._processes_of(name)}
        for _ in self.sandbox.attempts(patience_s, 1.0):
            for name in starting.keys() - troubles_of(self.sandbox, self.layout, starting).keys():
                # One that has crashed again was not merely slow.
                if self._processes_of(name) == starting.pop(name):
                    services.returned_s[name] = now()
            if not starting:
                break

    def _processes_of(self, name: str) -> set[int]:
        return {container.process for container in self.sandbox.running().get(name, ())}

    def _answers_again(self, experiment: Experiment, seen: Observation, errors: Mapping[str, str] | None) -> bool:
        """Whether the URLs work that were failing at the end; the others would show nothing. If only the requests of
        journeys were failing, their final reads tell.

        ``errors`` are those from before a restart of the callers, if there was one.
        """
        traffic = self.layout.traffic
        harmed = ending_of(experiment, self.layout, seen).assessment.routes_in(State.HARMED)
        failing = [url for route, url in routes_of(list(traffic.urls)).items() if route in harmed]
        if not failing:
            return seen.journey is not None and seen.journey.result == "ok"
        if errors is None:
            errors = errors_at(self.sandbox, traffic, failing)
        return errors.keys().isdisjoint(failing)

    def _databases_struck_by(self, experiment: Experiment) -> list[str]:
        """Those that this copy has now. Their names may differ from copy to copy."""
        disk, running = experiment.disk(self.layout), self.sandbox.running()
        if disk is None or not disk.databases or experiment.service not in running:
            return []
        found = databases_in(self.sandbox, running[experiment.service][0])
        return sorted(file.path for file in found if file.place == disk.path)[:DATABASES_MAX]

    def _integrity_of(self, databases: Sequence[str], service: str) -> Integrity:
        def damage_of(path: str) -> str:
            return self.sandbox.project.redact(damage_in(self.sandbox, self.sandbox.containers()[service][0], path))

        return integrity_of(databases, damage_of)

    def _write_files(self, experiment: Experiment, recovery_s: float, after_s: float) -> tuple[Path, Path]:
        playbook, targets = self.files(experiment)
        playbook.parent.mkdir(exist_ok=True)
        project = f"compose: ${{{playbooks.PROJECT_VARIABLE}}}\n"
        texts = {playbook.with_name(name): text for name, text in self.layout.traffic.journeys.items()}
        texts[playbook] = playbooks.as_yaml(
            playbooks.playbook(experiment, self.layout, self.timeout_s, recovery_s, after_s)
        )
        texts[targets] = project + playbooks.as_yaml(playbooks.target_file(experiment, self.layout, self.timeout_s))
        for path, text in texts.items():
            # Another copy's runner may be reading it. A journey is copied as it is, with any password.
            replace_file(path, text.encode(), mode=0o600)
        return playbook, targets
