"""A whole game day on a running shop whose cache shows what its database has lost."""

import msgspec
import pytest

from chaos.audit.playing import runner
from chaos.systems.resolve import prepare_external
from reports.rundir.records import Cache
from tests.helpers.applications.application import Traits
from tests.helpers.applications.deployment import Deployment
from tests.helpers.applications.whole import game_day
from tests.helpers.memory.access import MemoryAccess

CUT = {"title": "t", "load": {"rate": 12}, "targets": {"db": {"select": "role=db"}}}
CUT["method"] = [{"action": "power-off", "targets": "db", "for": 3}]


@pytest.mark.parametrize(("cache", "flaw", "word"), [("writing", "loses", "invalid"), ("", "", "passed")])
def test_a_power_cut_passes_only_without_a_cache(monkeypatch, cache, flaw, word):
    discover, caches = MemoryAccess.discover, (Cache(name="redis", remedy="add a line"),) * bool(cache)
    monkeypatch.setattr(MemoryAccess, "discover", lambda *it: msgspec.structs.replace(discover(*it), caches=caches))
    monkeypatch.setattr(
        runner, "prepare_external", lambda *it, **more: prepare_external(*it, **more | {"on_copy": False})
    )
    verdict = game_day(Deployment(Traits(cache=cache, listing=""), flaw=flaw), CUT)
    said = " ".join(verdict.why)
    assert (verdict.verdict, "add a line" in said, "cache" in said) == (word, bool(cache), bool(cache)), said
