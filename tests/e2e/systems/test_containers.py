"""What keeps somebody else's containers safe."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from blackstart._shared.documents.variables import Variables
from blackstart.change import ENDED
from chaos import cli
from chaos.faults.registry import faults as all_faults
from chaos.machines.agent.targetops import disks, programs
from chaos.machines.docker import engine
from chaos.systems.locks import occupied
from chaos.systems.resolve import find
from tests.e2e.systems.redis_project import DURABLE, start
from tests.helpers.blackstart import wait_until
from tests.helpers.platform.machines import PORTABLE, keeps_the_contract
from tests.helpers.programs import needs

pytestmark = [pytest.mark.slow, pytest.mark.docker, pytest.mark.root, needs("redis-server"), needs("docker-compose")]


def standing(project: Any) -> tuple[str, str]:
    found = project.inspect("redis")
    return found["State"]["Status"], found["HostConfig"]["RestartPolicy"]["Name"]


def in_the_dark(project: Any, lasting: str) -> Any:
    run = project.blackstart.start("run", "power-cut.yaml", "--targets=targets.yaml", f"--set=OFF={lasting}", "--json")
    wait_until(lambda: "power-cut: confirmed" in project.blackstart.said(), 60, project.blackstart.said)
    assert standing(project) == ("exited", "no")
    return run


def test_a_program_that_dies_of_a_full_disk_gets_its_room_back(project: Any) -> None:
    start(project, PERSISTENCE=DURABLE)
    playbook = (project.folder / "power-cut.yaml").read_text()
    (project.folder / "full.yaml").write_text(playbook.replace("action: power-off", "action: disk-full"))
    before = project.inspect("redis")["State"]["Pid"]
    code, verdict = project.call("run", "full.yaml", "--set=OFF=4s")
    died_unconfirmed = ENDED.detail in verdict["faults"][0]["detail"]  # its death races the read-back
    assert code == (3 if died_unconfirmed else 0), project.blackstart.said()
    after = project.inspect("redis")["State"]["Pid"]
    assert (after != before, list(Path(f"/proc/{after}/root/data").glob("filler*"))) == (True, [])


def test_a_disk_that_flaps_is_confirmed_and_is_freed_after_its_controller_has_died(project: Any) -> None:
    start(project, PERSISTENCE="--appendonly no")
    playbook = yaml.safe_load((project.folder / "power-cut.yaml").read_text())
    playbook["method"][0] |= {"action": "disk-full", "with": {"every": "20ms"}}
    (project.folder / "flaps.yaml").write_text(yaml.safe_dump(playbook))
    data = Path(f"/proc/{project.inspect('redis')['State']['Pid']}/root/data")

    def fills() -> int:
        return int(disks.count_fills(str(data), full_at=0, wanted=20, timeout_s=10.0))

    code, verdict = project.call("run", "flaps.yaml", "--set=OFF=3s")
    assert (code, list(data.glob("filler*"))) == (0, []), verdict
    run = project.blackstart.start("run", "flaps.yaml", "--targets=targets.yaml", "--set=OFF=5m", "--json")
    wait_until(lambda: list(data.glob("filler*")), 60, project.blackstart.said)
    assert fills() == 20
    (filler,) = data.glob("filler*")
    tag = f"{filler.name.removeprefix('filler-')}_0"
    assert programs.running(tag)
    run.kill()
    wait_until(lambda: not filler.exists(), 90)
    assert not programs.running(tag)


def test_the_containers_own_health_check_decides_whether_it_came_back(
    project: Any, image: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """The check fails once the key is gone, and Redis forgets it in a crash."""
    monkeypatch.setattr("chaos.engine.game.QUIESCE_S", 5.0)
    monkeypatch.setenv("XDG_STATE_HOME", str(project.blackstart.home / "state"))
    monkeypatch.chdir(project.folder)
    check = {"test": ["CMD", "redis-cli", "-e", "rename", "ready", "ready"], "interval": "1s", "timeout": "1s"}
    service = {"image": image, "command": "redis-server", "healthcheck": check}
    (project.folder / "docker-compose.yaml").write_text(yaml.safe_dump({"services": {"redis": service}}))
    (project.folder / "targets.yaml").write_text(f"compose: {project.folder.name}\nnodes:\n redis: {{}}")
    project.compose("up", "-d")
    project.compose("exec", "-T", "redis", "redis-cli", "set", "ready", "1")
    for action, code, result in (("pause", 0, "ok"), ("crash", 1, "failed")):
        method = [{"action": action, "targets": "redis", "for": "2s"}]
        day = {"title": "t", "targets": {"redis": {"select": "all"}}, "method": method}
        (project.folder / "day.yaml").write_text(yaml.safe_dump(day | {"report": {"before": "1s", "after": "1s"}}))
        exited = cli.run(["run", "day.yaml", "--targets", "targets.yaml", "--json"])
        verdict = json.loads(capsys.readouterr().out)
        (recovered,) = (it for it in verdict["checks"] if it["name"] == "recovered")
        assert (exited, recovered["result"]) == (code, result), verdict
    assert "Docker reports it as unhealthy" in recovered["why"]


def test_the_plan_refuses_an_ordinary_volume(project: Any) -> None:
    start(project)
    (project.folder / "targets.yaml").write_text(f"compose: {project.folder.name}\nnodes:\n bystander: {{data: /data}}")
    assert project.call("plan", "power-cut.yaml")[0] == 2
    assert "which the host has mounted at" in project.blackstart.said()
    assert "driver_opts: {type: ext4" in project.blackstart.said()


def test_a_dead_controller_leaves_the_container_running_with_its_restart_policy(project: Any) -> None:
    start(project)
    in_the_dark(project, "5m").kill()
    wait_until(lambda: not project.records(), 30)
    assert standing(project) == ("running", "always")


def test_a_start_in_the_middle_of_a_power_off_makes_the_run_invalid(project: Any) -> None:
    start(project, PERSISTENCE=DURABLE)
    run = in_the_dark(project, "5s")
    with engine.connect() as api:
        api.start(project.inspect("redis")["Id"])
    verdict = json.loads(run.communicate(timeout=60)[0])
    assert (run.returncode, verdict["faults"][0]["detail"]) == (3, "redis restarted in the middle of the fault")


def test_a_fault_of_an_interrupted_experiment_ends_by_its_lease(project: Any) -> None:
    start(project)
    arguments = {"kind": "restart", "select": "all", "duration": "5s", "targets": "targets.yaml"}
    provider = {"type": "python", "module": "blackstart.chaostoolkit", "func": "inject", "arguments": arguments}
    action = {"type": "action", "name": "stop", "provider": provider, "pauses": {"after": 300}}
    (project.folder / "it.json").write_text(json.dumps({"title": "t", "description": "d", "method": [action]}))
    run = project.blackstart.start("experiment", "it.json")
    wait_until(lambda: "Pausing after" in project.blackstart.said(), 60, project.blackstart.said)
    assert standing(project) == ("exited", "no")
    run.terminate()
    assert run.wait(30) == 3
    assert json.loads((project.folder / "journal.json").read_text())["status"] == "interrupted"
    wait_until(lambda: not project.records(), 30)
    assert standing(project) == ("running", "always")


def test_the_plan_refuses_what_would_reach_an_unnamed_container(project: Any, image: str) -> None:
    start(project)
    redis = project.inspect("redis")
    ways = {
        "shares the network of redis": {"network_mode": f"container:{redis['Id']}"},
        "shares the processes of redis": {"pid_mode": f"container:{redis['Id']}"},
        "its volume is also used by": {"binds": [f"{redis['Mounts'][0]['Source']}:/theirs:ro"]},
    }
    with engine.connect() as api:
        for said, way in ways.items():
            settings = api.create_host_config(**{"network_mode": "none"} | way)
            other = api.create_container(image, "redis-server --port 6380", host_config=settings)
            try:
                api.start(other)
                assert project.call("plan", "power-cut.yaml")[0] == 2
                assert said in project.blackstart.said()
            finally:
                api.remove_container(other, force=True)


def test_the_faults_that_need_a_kernel_pass_through_the_helper_of_users_without_root(
    project: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """All other kinds have a playbook that passes in the simulator."""
    start(project, PERSISTENCE=DURABLE)
    monkeypatch.setenv("BLACKSTART_HELPER", "1")
    wanted = [name for name, kind in all_faults().items() if kind(kind.example).refusal(simulated=True)]
    method = [{"action": kind, "targets": "redis", "for": "2s"} for kind in wanted]
    day = yaml.safe_load((project.folder / "power-cut.yaml").read_text()) | {"method": method}
    (project.folder / "day.yaml").write_text(yaml.safe_dump(day))
    code, verdict = project.call("run", "day.yaml")
    assert code == 0, project.blackstart.said()
    assert {it["kind"]: it["effect"] for it in verdict["faults"]} == dict.fromkeys(wanted, "confirmed")


def test_a_crashed_container_starts_again_although_somebody_keeps_its_volume_mounted(project: Any) -> None:
    start(project)
    # An open namespace keeps its mounts. It is the container's own, so that no other test's volume is held.
    with open(f"/proc/{project.inspect('redis')['State']['Pid']}/ns/mnt"):
        assert project.call("fault", "inject", "crash", "--select=all", "--for=5m")[0] == 0, project.blackstart.said()
        assert project.call("fault", "heal")[0] == 0, project.blackstart.said()
    assert standing(project) == ("running", "always")


def test_an_undo_that_cannot_work_can_be_dismissed(project: Any) -> None:
    start(project)
    options = {"run": ["redis-cli", "ping"], "confirm": ["redis-cli", "ping"], "undo": ["no-such-program"]}
    inject = ("fault", "inject", "command", "--select=role=store", "--for=5m", f"--with={json.dumps(options)}")
    assert project.call(*inject)[0] == 0, project.blackstart.said()
    assert project.call("fault", "heal")[0] == 4
    assert "--dismiss" in project.blackstart.said()
    assert project.call("fault", "heal", "--dismiss")[0] == 0
    code, result = project.call("fault", "heal")
    assert (code, result["healed"]) == (0, [])


def test_containers_keep_the_contract(project: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(project.blackstart.home / "state"))
    start(project)
    path = project.folder / "targets.yaml"
    path.write_text(f"compose: {project.folder.name}\nnodes:\n redis: {{data: /data}}\n bystander: {{}}")
    before = standing(project)
    with occupied(find(path, Variables({})).record, "a test") as machine:
        for kind in PORTABLE:
            keeps_the_contract(machine, kind, "redis", "bystander")
    assert standing(project) == before
