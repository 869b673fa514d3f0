"""Runs ``blackstart explore`` on a user's system: searches for a playbook that breaks it, and prints the result."""

from __future__ import annotations

import hashlib
import os
import secrets
import shlex
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import NamedTuple

import msgspec
from rich.console import Console

from blackstart._shared.command_line.broken_pipe import signals_interrupt
from blackstart._shared.command_line.terminal import console, results
from blackstart._shared.documents.source import read_text
from blackstart._shared.documents.variables import Variables, settings
from blackstart._shared.files import replace_file
from blackstart._shared.masking.known import KNOWN
from blackstart._shared.phrases import capitalised, listed
from blackstart.claims import EXIT_CODES, Claim, Stop
from blackstart.errors import Deviation, InputError, Interrupted
from chaos.audit.auditing.whole import TIMEOUT_S, discovered
from chaos.audit.load.traffic import journeys_as_in
from chaos.audit.planning.exploring import claims_of_controls, gaps_of_a_search, target_file_for
from chaos.audit.planning.gaps import Gap
from chaos.audit.playing.environment import CopyEnvironment
from chaos.audit.playing.targets import NamesNoCopy, targets_on
from chaos.commands.compose.options import Subject
from chaos.commands.new_files import make_directory
from chaos.commands.operating.cpu_weight import weighted
from chaos.commands.progress import never_silent
from chaos.commands.show import show_result
from chaos.engine.environment import Environment
from chaos.engine.system import RunOptions
from chaos.playbook.scenarios import is_scenario
from chaos.search.page import PAGE, publish
from chaos.search.player import Player
from chaos.search.record import RECORD, Record, read_record
from chaos.search.result import PAIRS_MIN, REPEATS_MAX, Violation
from chaos.search.schedules import Playbooks
from chaos.search.search import Search
from chaos.systems import file
from chaos.systems.environment import TargetFileEnvironment


class Request(NamedTuple):
    """The options of ``blackstart explore`` for a user's system."""

    files: Sequence[Path]
    targets: Path | None
    seconds: float
    shrinking_s: float
    seed: int | None
    repeats: int
    resume: Path | None
    in_place: bool
    reset: bool
    values: Sequence[str]
    journeys: list[Path]
    profiles: list[str]
    skipped: list[str]
    allowed: list[str]
    out: Path
    as_json: bool
    cpu_weight: bool | None = None

    def compose_files(self) -> list[Path]:
        """By default, those beside the target file."""
        return list(self.files) or [self.targets.parent if self.targets else Path()]

    def subject(self) -> Subject:
        """The project. Does not return if the search has to run beside the engine."""
        subject = Subject(self.compose_files(), self.profiles, self.skipped, self.allowed, cpu_weight=self.cpu_weight)
        subject.leave_to_a_controller(self.resume or self.out, resumes=self.resume is not None)
        return subject


class SearchTarget(NamedTuple):
    """The environment and the target file with which a search plays."""

    environment: Environment
    path: Path
    targets: file.TargetFile
    known: Sequence[Claim] = ()
    """The results of the controls, and what a target file that was written for the project cannot test."""


def explore(request: Request) -> int:
    """Search, print the result, and return the exit code."""
    _refuse_contradictions(request)
    earlier = read_record(request.resume) if request.resume else None
    name = time.strftime(f"%Y%m%dT%H%M%SZ-search-{secrets.token_hex(2)}", time.gmtime())
    directory = request.resume or request.out / name
    with signals_interrupt(), never_silent(lambda: "searching"), _place(request, directory) as place:
        record = _record_for(request, place.path, earlier)
        make_directory(directory)
        assert place.targets.explore is not None
        assert place.targets.load is not None
        playbooks = Playbooks(place.targets.explore, place.targets.load, is_private=not request.in_place)
        is_used = request.in_place and earlier is not None
        player = Player(place.environment, RunOptions(out=directory), request.values, is_used=is_used)
        survives = [kind.action for kind in place.targets.explore.survives]
        where = f"the running system in {place.path}" if request.in_place else "a private copy"
        _say(f"seed {record.seed}: {listed(list(dict.fromkeys(survives)))} on {where}; results go to {directory}")
        record.played_on = capitalised(where)
        stop: Stop | None = Stop("aborted", "the search could not go on")
        try:
            Search(player, playbooks, record, directory, _say).run(
                request.seconds, request.shrinking_s, request.repeats
            )
            stop = None
        except (KeyboardInterrupt, Interrupted):
            stop = Stop("interrupted", "a person stopped it")
        except Deviation as error:
            stop = Stop("aborted", str(error))
            _say(f"the search ends: {error}")
        finally:
            record.conclude(survives, stop, place.known)
            if record.violation is not None:
                record.command = _command_for(record.violation, request, place)
            record.write(directory)
        publish(record, directory)
        # Before the copy is removed, which an impatient user may interrupt.
        _show(record, place, directory, results(beside_json=request.as_json))
        if request.as_json:
            print((directory / RECORD).read_text().rstrip())
    return EXIT_CODES[record.verdict]


def _say(text: str) -> None:
    console().print(text, markup=False, emoji=False, highlight=False, soft_wrap=True)


def _refuse_contradictions(request: Request) -> None:
    for path in request.files:
        if path.is_file() and is_scenario(path.read_bytes()):
            hint = f"Play it with: blackstart explore --replay {shlex.quote(str(path))}"
            raise InputError(f"{path} is a scenario of the simulator, not a Compose file", hint=hint)
    of_a_copy = request.files or request.profiles or request.skipped or request.allowed
    if request.in_place and (of_a_copy or request.targets is None):
        raise InputError("--in-place needs --targets, and goes with no Compose file or option for a private copy")
    if request.reset and not request.in_place:
        raise InputError("--reset is for --in-place; a private copy always starts afresh")
    if request.journeys and request.targets:
        raise InputError("--journey cannot go with --targets", hint="Name the journey in the target file's 'load'.")
    if request.resume and request.seed is not None:
        raise InputError("--seed cannot go with --resume, which goes on with the search's own")


@contextmanager
def _place(request: Request, directory: Path) -> Iterator[SearchTarget]:
    if request.targets is None:
        with _discovered(request, directory) as place:
            yield place
        return
    path = request.targets
    if request.in_place:
        targets = _checked(file.load(path, Variables(os.environ, settings(request.values))), path)
        with weighted() if request.cpu_weight else nullcontext():
            yield SearchTarget(TargetFileEnvironment(path, _reset_of(targets, request)), path, targets)
        return
    try:
        targets = _checked(targets_on("copy", path, request.values), path)
    except NamesNoCopy as error:
        raise InputError(
            error.message, hint=f"{error.hint}\nOr, to break the running system itself: --in-place"
        ) from None
    subject = request.subject()
    assert targets.load is not None
    if not targets.load.journey:
        with subject.environment(path, request.values) as environment:
            yield SearchTarget(environment, path, targets)
        return
    traffic = journeys_as_in(targets, path.parent, subject.project)
    with (
        tempfile.TemporaryDirectory() as scratch,
        discovered(subject, traffic, Path(scratch), TIMEOUT_S) as (runner, _, controls),
    ):
        runner.make_fresh()
        known = claims_of_controls(controls.played) + gaps_of_a_search(controls.gaps)
        yield SearchTarget(CopyEnvironment(runner, path), path, targets, known)


@contextmanager
def _discovered(request: Request, directory: Path) -> Iterator[SearchTarget]:
    """A private copy, with a target file that is written for it unless the search has one."""
    subject = request.subject()
    traffic, _ = subject.traffic(None, None, None, request.journeys, None, None)
    path = directory / "targets.yaml"
    with (
        tempfile.TemporaryDirectory() as scratch,
        discovered(subject, traffic, Path(scratch), TIMEOUT_S) as (runner, gaps, controls),
    ):
        if not path.exists():
            texts = {**runner.layout.traffic.journeys, path.name: target_file_for(runner.layout, TIMEOUT_S)}
            make_directory(directory)
            for name, text in texts.items():
                replace_file(directory / name, text.encode(), mode=0o600)  # a journey may spell out a password
        if runner.origin.awaits_template:
            runner.keep_template()
        runner.make_fresh()  # as for every later play
        targets = _checked(targets_on("copy", path), path)
        hooks = [Gap(part.id, part.why) for part in subject.left_out if part.are_hooks]
        known = claims_of_controls(controls.played) + gaps_of_a_search([*gaps, *controls.gaps, *hooks])
        yield SearchTarget(CopyEnvironment(runner, path), path, targets, known)


def _checked(targets: file.TargetFile, path: Path) -> file.TargetFile:
    if targets.explore is None:
        hint = "Add, for example: explore: {survives: [crash, pause, partition, power-off]}"
        raise InputError(f"{path} does not say which faults the system promises to survive", hint=hint)
    if targets.load is None:
        hint = "Add a 'load' with a client or a journey."
        raise InputError(f"{path} has no load, so a search would judge nothing", hint=hint)
    return targets


def _reset_of(targets: file.TargetFile, request: Request) -> Sequence[str]:
    assert targets.explore is not None
    if request.reset and not targets.explore.reset:
        raise InputError("--reset needs a command in the target file", hint="Add: explore: {reset: [./reset.sh]}")
    if request.reset and targets.explore.reset:
        _say(f"between two runs the system is WIPED by: {shlex.join(targets.explore.reset)}")
        return targets.explore.reset
    for kind in targets.explore.survives:
        if kind.fault.permanent:
            hint = "Leave it out of explore.survives, or use --reset or a private copy."
            raise InputError(f"the damage of {kind.action} would add up from one schedule to the next", hint=hint)
    return ()


def _record_for(request: Request, targets: Path, earlier: Record | None) -> Record:
    digest = hashlib.sha256(read_text(targets).encode()).hexdigest()
    if earlier is None:
        return Record(targets_digest=digest, seed=secrets.randbits(30) if request.seed is None else request.seed)
    if earlier.targets_digest != digest:
        raise InputError(f"{targets} is not the file of that search, or has changed", hint="Leave out --resume.")
    return msgspec.structs.replace(earlier, verdict="interrupted", why="", claims=[])  # until it has ended again


def _show(record: Record, place: SearchTarget, directory: Path, out: Console) -> None:
    lines, violation, starts_afresh = list(record.lines()), record.violation, place.environment.starts_afresh
    if violation is not None:
        why_not_shrunk = "" if starts_afresh else "that needs a private copy, or --reset"
        lines += violation.lines(record.command, why_not_shrunk)
    if violation is None or violation.recurs is False or (starts_afresh and violation.is_due(PAIRS_MIN)):
        lines.append(f"to go on, repeat the command with: --resume {shlex.quote(str(directory))}")
    lines.append(f"the search's report: {directory / PAGE}")
    show_result(record.verdict, lines, out, wraps=False)


def _command_for(violation: Violation, request: Request, place: SearchTarget) -> str:
    command = ["blackstart", "run", violation.playbook, "--targets", str(place.path)]
    values = [value for value in request.values if value.partition("=")[0] not in KNOWN.variables]  # no secrets
    options = {"set": values, "profile": request.profiles, "skip": request.skipped, "allow": request.allowed}
    if not request.in_place:
        command += [f"--compose={path}" for path in request.compose_files()]
    command += [f"--{name}={value}" for name, values in options.items() for value in values]
    if violation.repeats is not None:
        command.append(f"--repeat={min(violation.repeats, REPEATS_MAX)}")
    return shlex.join(command)
