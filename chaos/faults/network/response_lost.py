"""The ``response-lost`` fault: a target carries out requests, but its responses are dropped.

The caller cannot know that the work is done. This is what makes a retry do it twice.
"""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from chaos.faults.network.intercepted import Intercepted, RequestOptions
from chaos.machines.agent.targetops.interception import Treatment


class ResponseLostOptions(RequestOptions):
    """Which requests lose their responses, and what the caller notices."""

    how: Literal["timeout", "reset"] = Field(default="timeout", description="the caller hears nothing, or a reset")
    skip: int = Field(
        default=0, ge=0, le=100, description="requests of a new connection that are answered, such as a login"
    )
    commits: bool = Field(
        default=False, description="only responses that confirm a commit; of PostgreSQL or MySQL, without TLS"
    )


class ResponseLost(Intercepted[ResponseLostOptions]):
    """The targets carry out requests, but their responses never arrive. For any protocol over TCP."""

    name = "response-lost"
    takes = ResponseLostOptions
    verb = "lost responses"

    def treatment(self) -> Treatment:
        outcome = "reset" if self.options.how == "reset" else "silence"
        return Treatment(self.options.percent, outcome, skip=self.options.skip, commits=self.options.commits)

    def fate(self) -> str:
        return "lost their responses after their commit" if self.options.commits else "lost their responses"
