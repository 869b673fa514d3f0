"""A port that speaks TLS, at once or after STARTTLS."""

import pytest

from tests.helpers.servers.certificates import chain
from tests.helpers.servers.load import scripted
from tests.helpers.watching import Probing, wanted_of

DIALOGUES = {
    None: [],
    "smtp": [b"220-mail\r\n220 ready\r\n", b"250-mail\r\n250-STARTTLS\r\n250 HELP\r\n", b"220 go on\r\n"],
    "imap": [b"* OK ready\r\n", b"* CAPABILITY IMAP4rev1\r\na OK go on\r\n"],
    "pop3": [b"+OK ready\r\n", b"+OK go on\r\n"],
}


def probed(directory, protocol, replies, *, trusted=True, **days):
    root, tls = chain(directory, **days)

    def serve(connection):
        for number, reply in enumerate(replies):
            if number:
                connection.recv(1000)
            connection.sendall(reply)
        with tls.wrap_socket(connection, server_side=True) as secure:
            secure.recv(1000)

    with scripted(serve) as port:
        entry = {
            "tls-port": f"127.0.0.1:{port}",
            "starttls": protocol,
            "tls": {"ca-file": str(root)} if trusted else {},
        }
        canary = Probing(wanted_of(directory, entry))
        return canary.probe(), canary.events("condition")


@pytest.mark.parametrize("protocol", DIALOGUES)
def test_the_chain_is_checked_after_each_protocols_dialogue(tmp_path, protocol):
    probe, (condition,) = probed(tmp_path, protocol, DIALOGUES[protocol], intermediate_days=2)
    assert (probe.error, "tls" in probe.phases_ms) == (None, True)
    assert "'intermediate' in the chain" in condition["why"]


@pytest.mark.parametrize("flaw", [{"trusted": False}, {"leaf_days": -1}, {"intermediate_days": -1}])
def test_a_certificate_that_is_refused_is_an_outage(tmp_path, flaw):
    assert probed(tmp_path, None, [], **flaw)[0].error.startswith("its certificate is refused")


@pytest.mark.parametrize(
    ("protocol", "replies", "error"),
    [
        ("smtp", [b"421 too busy\r\n"], "the greeting is not 220"),
        ("smtp", [*DIALOGUES["smtp"][:2], b"454 no TLS\r\n"], "the reply to STARTTLS is not 220"),
        ("imap", [b"* OK\r\n", b"a BAD\r\n"], "the reply to a STARTTLS is not a OK"),
        ("smtp", [b"220-more\r\n" * 10_000], "the connection ended before TLS began"),
    ],
)
def test_a_server_that_offers_no_tls_is_down(tmp_path, protocol, replies, error):
    assert probed(tmp_path, protocol, replies)[0].error == error
