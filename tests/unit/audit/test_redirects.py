"""A route that gave a page, and now redirects, has not recovered."""

from types import SimpleNamespace

import pytest

from chaos.audit.judging.observation import Observation
from chaos.audit.load import requesting
from chaos.audit.planning.series import RECREATE
from loadgen import urls
from tests.helpers.in_process.audits import LAYOUT, audited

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
    assert (urls._reply(302, location), urls._reply(201, location)) == (REDIRECT, PAGE)


@pytest.mark.parametrize(("redirects_for_s", "findings"), [(5, []), (1000, ["recovery:recreate"])])
def test_new_containers_may_redirect_only_while_they_start(monkeypatch, redirects_for_s, findings):
    slept = []
    monkeypatch.setattr(requesting, "time", SimpleNamespace(monotonic=lambda: sum(slept)))
    monkeypatch.setattr(urls, "reply_to", lambda *_, **__: REDIRECT if sum(slept) < redirects_for_s else PAGE)
    sandbox = SimpleNamespace(running=dict, say=id, sleep=slept.append)
    redirected = requesting.await_pages(sandbox, LAYOUT.traffic, LAYOUT.traffic.urls)
    assert [
        finding.id for finding in audited(RECREATE, Observation(services_checked=3, redirected=redirected)).findings
    ] == findings
