"""Compose's hooks run in the copy, and are as confined as their services."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from chaos.audit.copy.document import NO_DNS, PRE_START, Copy
from chaos.audit.copy.project import HOOKS, Project, normalized
from chaos.audit.copy.sandbox import PreStartFailed
from chaos.audit.copy.startup import DoesNotStart, Startup
from chaos.audit.copy.storage import Storage
from chaos.audit.copy.trimming import trimmed
from chaos.commands.compose.audit import _left_out

MIGRATE = {"command": ["migrate"], "user": "root", "environment": {"DB_PASSWORD": "op3n-sesame"}}


def project_of(**services):
    return Project("shop", Path(), normalized({"services": services}))


@pytest.mark.parametrize("kind", HOOKS)
@pytest.mark.parametrize("setting", [{"privileged": True}, {"network_mode": "host"}])
def test_only_the_unsafe_hook_is_left_out_and_that_is_a_gap(kind, setting):
    helper = {"image": "helper", kind: [MIGRATE | setting, MIGRATE]}
    copied, left_out = trimmed(project_of(web={"image": "web", kind: [MIGRATE]}, helper=helper))
    assert [service[kind] for service in copied.services.values()] == [[MIGRATE], [MIGRATE]]
    (gap,) = _left_out(SimpleNamespace(skipped=[], left_out=left_out))
    assert (gap.id, gap.blocks, kind in gap.why) == ("untested:hooks:helper", True, True)
    assert "op3n" not in copied.redact("op3n-sesame")


@pytest.mark.parametrize(
    ("image", "in_the_copy"), [(None, "bs0-0"), ("web:latest", "bs0-0"), ("shop-tool", "bs0-1"), ("busybox", "busybox")]
)
def test_pre_start_has_the_images_and_the_confinement_of_the_copy(tmp_path, image, in_the_copy):
    built = {"build": {"context": "."}}
    web = built | {"image": "web", "environment": {"DB": "db"}} | {kind: [MIGRATE] for kind in HOOKS}
    copy = Copy(project_of(web=web, tool=built), "bs0")
    running = copy.for_running(Storage(copy.project, {}, tmp_path), {})
    assert running["services"]["web"].keys() & HOOKS == {"post_start", "pre_stop"}
    hook = copy.for_pre_start(running, "web", MIGRATE | {"image": image}, "c1")["services"][PRE_START]
    assert (hook["image"], hook["dns"], hook["logging"]["driver"]) == (in_the_copy, NO_DNS["dns"], "json-file")
    assert (list(hook["environment"]), hook["volumes_from"]) == (["DB", "DB_PASSWORD"], ["container:c1"])


def test_pre_start_runs_after_the_other_services_and_its_failure_is_explained():
    waves = []

    def up(wave):
        waves.append(wave)
        if "web" in wave:
            raise PreStartFailed("its pre_start hook has failed", hint="no such table")

    project = project_of(web={"pre_start": [MIGRATE]}, db={})
    with pytest.raises(DoesNotStart, match="web does not start") as raised:
        Startup(SimpleNamespace(project=project, containers=dict, up=up, sleep=id)).run()
    assert (waves, "no such table" in raised.value.hint) == ([["db"], ["web"]], True)
