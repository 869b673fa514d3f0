"""Sends a place's reports to its monitor, as plain HTTP requests that any reverse proxy passes on."""

from __future__ import annotations

import re
import ssl
from typing import Final, NamedTuple

import msgspec

from blackstart._shared.web.client import ExchangeFailed, TooLong, exchange
from blackstart._shared.web.tls import Tls, UnusableFiles
from canaries.places.report import PATH, VERSION, Answer, Report, packed
from canaries.places.reporter import Unheard

TIMEOUT_S: Final = 5.0
ANSWER_BYTES_MAX: Final = 1 << 20
REFUSAL: Final = "The report is refused: "
"""How the monitor's own refusals begin, unlike the pages of a proxy."""


class Link(NamedTuple):
    """The way from a place to its monitor."""

    url: str
    token: str
    tls: Tls
    use_proxy: bool

    def try_as(self, place: str) -> None:
        """Send a report that changes nothing. Raises :class:`Unheard`."""
        self.send(Report(version=VERSION, place=place, session="", clock_s=0.0, wall=0.0, is_trial=True))

    def send(self, report: Report) -> Answer:
        """Raises :class:`Unheard`."""
        headers = {"Content-Type": "application/json", "Content-Encoding": "gzip"}
        try:
            with exchange(
                self.url.rstrip("/") + PATH,
                timeout_s=TIMEOUT_S,
                method="POST",
                headers=headers | {"Authorization": f"Bearer {self.token}"},
                body=packed(report),
                tls=self.tls.context() if self.url.startswith("https") else None,
                server_name=self.tls.server_name,
                use_proxy=self.use_proxy,
            ) as response:
                body = response.read(ANSWER_BYTES_MAX)
                if response.status != 200:
                    raise Unheard(_refusal(response.status, body))
                return msgspec.json.decode(body, type=Answer)
        except (TooLong, msgspec.DecodeError):
            raise Unheard("is not what answers at that address") from None
        except TimeoutError:
            raise Unheard(f"does not answer within {TIMEOUT_S:g} s") from None
        except ssl.SSLCertVerificationError as error:
            raise Unheard(f"has a certificate that is not trusted: {error.verify_message}") from None
        except (ExchangeFailed, UnusableFiles) as error:
            raise Unheard(f"cannot be reached: {error}") from None
        except OSError as error:
            raise Unheard(f"cannot be reached: {error.strerror or type(error).__name__}") from None


def _refusal(status: int, body: bytes) -> str:
    reason = re.match(rf"{REFUSAL}([ -~]{{1,200}})", body.decode(errors="replace"))
    return f"refuses the reports: {reason[1]}" if reason else f"answers HTTP {status}: check the URL and the proxy"
