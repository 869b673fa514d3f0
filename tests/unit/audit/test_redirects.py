"""A route that gave a page, and now redirects, has not recovered."""

import pytest

from blackstart._shared.timekeeping import kept_by
from chaos.audit.judging.observation import Observation, Services
from chaos.audit.load import requesting
from chaos.audit.planning.series import RECREATE
from loadgen import urls
from loadgen.journey.transport import SOCKETS
from tests.helpers.in_process.audits import LAYOUT, audited, sandbox_with
from tests.helpers.in_process.clock import Clock

INSTALL = "HTTP 302 to /install"
PAGE, REDIRECT, ERROR = urls.Reply(), urls.Reply(redirect=INSTALL), urls.Reply("HTTP 500")


@pytest.mark.parametrize(
    ("earlier", "error"),
    [([PAGE, PAGE], INSTALL), ([REDIRECT, REDIRECT], None), ([PAGE, REDIRECT], None), ([ERROR, ERROR], None)],
)
def test_a_redirect_is_an_error_only_for_a_route_that_began_with_pages(earlier, error):
    usual = urls.UsualReplies()
    for at_s, reply in enumerate(earlier):
        assert usual.error_of("GET /", reply, at_s) == reply.error
    assert [usual.error_of("GET /", reply, 10) for reply in (REDIRECT, REDIRECT, PAGE)] == [error, error, None]


@pytest.mark.parametrize("location", ["/install?token=x", "https://me:secret@localhost/install;jsessionid=1"])
def test_only_the_path_of_a_redirect_is_stored(location):
    assert (urls.reply_of(302, location), urls.reply_of(201, location)) == (REDIRECT, PAGE)


@pytest.mark.parametrize(("redirects_for_s", "findings"), [(5, []), (1000, ["recovery:recreate"])])
def test_new_containers_may_redirect_only_while_they_start(redirects_for_s, findings):
    def reply_to(*_):
        return REDIRECT if clock.now_s < redirects_for_s else PAGE

    with kept_by(clock := Clock()):
        sandbox = sandbox_with(transport=SOCKETS._replace(reply_to=reply_to))
        redirected = requesting.await_pages(sandbox, LAYOUT.traffic, LAYOUT.traffic.urls)
    assert [
        finding.id
        for finding in audited(RECREATE, Observation(services=Services(checked=3), redirected=redirected)).findings
    ] == findings
