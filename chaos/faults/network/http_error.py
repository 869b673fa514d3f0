"""Errors and delays for chosen HTTP requests. With TLS or HTTP/2 the requests cannot be read, and none is hit."""

from __future__ import annotations

from typing import Any, ClassVar, Literal

from pydantic import Field, field_validator, model_validator

from chaos.faults.fields import Duration
from chaos.faults.network.intercepted import Intercepted, RequestOptions
from chaos.machines.agent.targetops.interception import Treatment


class HttpErrorOptions(RequestOptions):
    """Which requests are hit, and what they get."""

    method: str | None = Field(default=None, pattern=r"^[A-Z]{3,20}$", description="such as POST; by default, any")
    path: str = Field(default="*", max_length=1000, description="without the query; * stands for any text")
    status: int | None = Field(default=None, ge=200, le=599, description="of the response; 503 without 'delay'")
    delay: Duration = Field(default=0.0, le=300, description="how long the request or its response is held")
    when: Literal["before", "after"] = Field(default="before", description="the target does the work")

    @field_validator("method", mode="before")
    @classmethod
    def in_capitals(cls, value: Any) -> Any:
        return value.upper() if isinstance(value, str) else value

    @model_validator(mode="after")
    def path_can_match(self) -> HttpErrorOptions:
        if not self.path.startswith(("/", "*")) or "?" in self.path:
            raise ValueError("write 'path' like /orders or /orders/*, without a host and a query")
        return self


class HttpError(Intercepted[HttpErrorOptions]):
    """Plain HTTP/1.1 requests to the targets get a status or a delay, before or after their work is done."""

    name = "http-error"
    takes = HttpErrorOptions
    verb = "had HTTP requests disturbed"
    example: ClassVar = {"status": 503}

    @property
    def status(self) -> int:
        """0 if the target's own response is sent."""
        if self.options.status is None and not self.options.delay:
            return 503
        return self.options.status or 0

    def treatment(self) -> Treatment:
        return Treatment(
            self.options.percent,
            outcome="status" if self.status else "pass",
            before=self.options.when == "before",
            delay_s=self.options.delay,
            status=self.status,
            path=self.options.path,
            method=self.options.method,
        )

    def fate(self) -> str:
        return f"got the status {self.status}" if self.status else "were delayed"
