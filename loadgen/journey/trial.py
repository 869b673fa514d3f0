"""Plays one journey from this process and without a record: for ``journey --try``, and for an audit's first look."""

from __future__ import annotations

from collections.abc import Callable

from loadgen.journey.client import AnswerLog, JourneyClient, terms_of
from loadgen.journey.file import JourneyFile
from loadgen.journey.proof import Execute, Proof, run_commands, send_setup
from loadgen.journey.session import Listener, Names, SharedLogin
from loadgen.journey.site import Site
from loadgen.journey.usual_answer import UsualAnswer
from loadgen.journey.visitor import ValueLog, Visitor

SPARE_WRITES = 2
"""A busy host delays a write now and then. Only the load's recorded reads judge whether the application is late."""


class Trial:
    """Plays one journey from this process, without recording a history.

    ``say`` hears of each fact that is established, and ``listener`` of each response.
    """

    def __init__(
        self,
        source: str,
        file: JourneyFile,
        site: Site,
        say: Callable[[str], None] = lambda _: None,
        listener: Listener = lambda *_: None,
    ) -> None:
        self.terms = terms_of(source, file)
        self.setup_failures: list[str] = []
        self.has_one_session = False
        self.has_commands = any(step.command for step in file.journey.setup)
        self._file = file
        self._site = site
        self._say = say
        self._listener = listener
        self._captured: Names = {}
        self._logins = {source: SharedLogin()}
        self._usual: dict[str, UsualAnswer] = {}
        self.visitor: Visitor

    def prove(self, execute: Execute | None, spare_writes: int = SPARE_WRITES) -> None:
        """Set the journey up, prove it, and delete its writes. Raises :class:`~loadgen.journey.proof.Unproven`.

        Without ``execute``, the commands of its setup are left out. Up to ``spare_writes`` late writes are replaced.
        """
        if execute is not None:
            self.setup_failures += run_commands(self._file, execute)
        self._captured, failures = send_setup(self._file, self._site, self._listener)
        self.setup_failures += failures
        source = self.terms.source
        answers = AnswerLog(self._file.journey, self._listener)
        client = self._client(answers.hear)
        self.visitor = Visitor(client, ValueLog(None))
        proof = Proof(self.visitor, source, self._file, self._say, spare_writes)
        try:
            proof.run()
        finally:
            proof.clean_up()
        self.has_one_session = client.has_one_session(source)
        client.usual = self._usual = {source: answers.usual(has_one_session=self.has_one_session)}
        if self.has_one_session:
            self._logins[source].is_the_only_one = True
            self.visitor = self.new_visitor(ValueLog(None))

    def get(self, path: str) -> None:
        """Request a page as the user of the proven journey. Raises :class:`~loadgen.journey.site.Failed`."""
        # With the login that there is, or each page that is forbidden would cost another.
        self._client(self._listener).get_once(self.terms.source, path)

    def new_visitor(self, value_log: ValueLog) -> Visitor:
        """Another user of the proven journey."""
        return Visitor(self._client(self._listener), value_log)

    def _client(self, listener: Listener) -> JourneyClient:
        source = self.terms.source
        captured = {source: self._captured}
        return JourneyClient({source: self._file}, self._site, captured, listener, self._logins, self._usual)
