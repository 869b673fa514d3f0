"""A node of our database whose disk is full is named, from its status to the page."""

from __future__ import annotations

from typing import Any

import pytest

from canaries.dashboard import view
from canaries.dashboard.state import PageState
from cluster.gameday.view import EMPTY
from cluster.gameday.watch import Memory, tell
from reports.rundir import NodeInfo, Plan, Probe


@pytest.mark.parametrize(
    ("status", "is_named"),
    [
        ({"disk_full": True}, True),
        ({"disk_trouble": "no room", "disk_free_bytes": 1, "disk_bytes": 100}, True),
        ({"disk_trouble": "fsync failed", "disk_free_bytes": 90, "disk_bytes": 100}, False),
    ],
)
def test_it_is_named_until_it_has_room(status: dict[str, Any], is_named: bool) -> None:
    state = PageState("run")
    state.plan = Plan(playbook="canaries", nodes=[NodeInfo(name="sn-a1", role="storage", az="a", rack="1")])
    state.take_probe(Probe(boot=1, az="a", endpoint="u", endpoint_az="a", op="get", key="", outcome="ok", ms=1), 0)
    before = EMPTY
    for said, expected in ((status, is_named), ({"disk_full": False}, False)):
        after = Memory().digest({"sn-a1": said}, {"sn-a1": "storage"})
        tell(lambda event, **fields: state.take_event({"t": 1, "event": event, **fields}), before, after)
        before = after
        page = view.page(state, view.FileSigns(2.0, 0.1, True, 0))
        assert ("sn-a1" in page["banner"].sentence) == expected
        assert (page["zones"][0]["racks"][0]["nodes"][0]["word"] == "full") == expected
