"""Which pod a node is, and what may be done to it, against a namespace in memory."""

import threading
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import MagicMock, Mock

import pytest

from blackstart.change import Lease
from blackstart.errors import FaultRefused, InputError
from blackstart.fault import Spec
from chaos.engine.probes.asking import objection
from chaos.kubernetes.api import Api, ApiError
from chaos.kubernetes.machine import PodsWithAgents, with_clients
from chaos.kubernetes.pods import selects
from chaos.kubernetes.settings import Kubernetes
from chaos.machines.agent.host import HostError
from chaos.machines.linux import Linux, Victim
from chaos.machines.registry import connect
from chaos.nemesis.nemesis import Nemesis
from chaos.playbook.questions import Question
from chaos.systems.health import TargetHealth, probe_target
from tests.helpers.blackstart import wait_until
from tests.unit.kubernetes.namespace import SELECTOR


def test_a_replacement_takes_over_the_node_for_every_process(namespace):
    (record := namespace.record()).save()
    machine = connect(record)
    del namespace.pods["three"]
    namespace.add("of-another-workload", "b", owner="web-canary-77")
    assert machine.process("web-3") is None
    namespace.add("new", "b")
    namespace.add("elsewhere", "a")
    assert machine.process("web-3") == "new"
    namespace.add("first-by-name", "b")
    assert connect(record).process("web-3") == "new"


def test_a_fault_of_a_zone_is_refused_once_one_of_its_pods_has_left_it(namespace):
    machine = connect(namespace.record())
    machine.check("pod-delete", ["web-1", "web-2"], ())
    del namespace.pods["two"]
    namespace.add("new", "b")
    with pytest.raises(FaultRefused, match="web-2 has moved from zone a to b"):
        machine.check("pod-delete", ["web-1", "web-2"], ())


def test_disruption_budgets_count(namespace):
    budget = {"metadata": {"name": "most"}, "spec": {"selector": SELECTOR}, "status": {"disruptionsAllowed": 1}}
    namespace.objects["poddisruptionbudgets"] = [budget]
    machine = connect(namespace.record())
    assert not machine.over_budget(["web-1"])
    assert "most allows 1" in machine.over_budget(["web-1", "web-3"])


def plan(machine, fault, *nodes):
    with machine.planning():
        Nemesis(machine).preflight(fault, Spec(fault, nodes, {}))


@pytest.mark.parametrize(("fault", "why"), [("node-cordon", "other people"), ("restart", "without agents")])
def test_what_the_target_file_does_not_allow_is_refused(namespace, fault, why):
    plan(machine := connect(namespace.record()), "pod-evict", "web-1")
    with pytest.raises(FaultRefused, match=why):
        plan(machine, fault, "web-1")


def test_a_plan_with_agents_checks_the_flag_for_cordons(namespace):
    plan(machine := namespace.with_agents(), "restart", "web-1")
    with pytest.raises(FaultRefused, match="other people"):
        plan(machine, "node-cordon", "web-1")


@pytest.mark.parametrize("fault", ["disk-full", "disk-error", "power-off"])
def test_a_plan_finds_the_pod_without_a_claim(namespace, fault):
    namespace.add_with_claim("one", "a")
    namespace.add("three", "b", volumes=[{"name": "v", "emptyDir": {}}])
    with pytest.raises(FaultRefused, match="alone\n  web-3: its 'data' is not"):
        plan(namespace.with_agents(), fault, "web-1", "web-3")


@pytest.mark.parametrize(
    ("mount", "volume", "why"),
    [
        ({"subPath": "db"}, {}, "only a subPath"),
        ({"claim": "other"}, {}, "two has the claim other too"),
        ({}, {"hostPath": {}}, "not a block device"),
        ({}, {"csi": {"fsType": "xfs"}}, "xfs, not ext4"),
    ],
)
def test_a_plan_refuses_a_claim_that_is_no_ext4_of_its_own(namespace, mount, volume, why):
    namespace.add_with_claim("one", "a", **mount)
    namespace.add_with_claim("two", "a", "other")
    namespace.volume = volume
    with pytest.raises(FaultRefused, match=why):
        plan(namespace.with_agents(), "disk-full", "web-1")


def test_a_pod_on_the_network_of_its_node_is_no_target(namespace):
    namespace.add("four", "c", hostNetwork=True)
    with pytest.raises(InputError, match="four cannot be a target: it has hostNetwork"):
        namespace.record()


def test_the_disk_of_a_deployment_is_shut_down_only_if_it_has_one_replica(namespace, monkeypatch):
    monkeypatch.setattr(PodsWithAgents, "shared_disk", lambda *_: "")
    machine = PodsWithAgents("bs000001", namespace.record().members, namespace.folder)
    machine.require_own_disks("disk-full", ["web-1"])
    with pytest.raises(FaultRefused, match="would stay broken"):
        machine.require_own_disks("power-off", ["web-1"])
    namespace.objects["deployments"][0]["spec"]["replicas"] = 1
    machine.require_own_disks("power-off", ["web-1"])


@pytest.mark.parametrize(("volume", "deleted"), [("configMap", True), ("emptyDir", False), ("ephemeral", False)])
def test_the_undo_of_a_crash_deletes_no_volume(namespace, volume, deleted):
    namespace.add("three", "b", volumes=[{"name": "v", volume: {}}])
    machine = PodsWithAgents("bs000001", namespace.record().members, namespace.folder)
    machine.site.agent = lambda _: SimpleNamespace(call=lambda *_, **__: [1, 2])
    assert ("replace_if_dead" in str(machine.keep_down(["web-3"], remount=False).undo)) == deleted


@pytest.mark.parametrize("fault", ["partition", "power-off", "connection-refused"])
def test_a_silent_agent_does_not_delay_the_renewals_of_the_others(namespace, fault):
    def silent(operation, **_):
        given_up.wait()
        raise HostError(operation, "no answer")

    def asked(operation):
        return [it.args for it in agents["node-a"].call.call_args_list].count((operation,))

    machine, given_up, notes = namespace.with_agents(), threading.Event(), []
    answers = {"reach": {"result": "connected"}}
    agents = {it: MagicMock() for it in ("node-a", "node-b")}
    for agent in agents.values():
        agent.call.side_effect = lambda operation, **_: answers.get(operation, [1, 2])
    machine.site.agent, nemesis = agents.get, Nemesis(machine, 0.06)
    pairs = frozenset({("web-1", "web-3"), ("web-3", "web-1")})
    nemesis.prepare(fault, "f0", Spec(fault, ("web-3", "web-1"), {}, pairs)).inject()
    agents["node-b"].call.side_effect = silent
    namespace.pods["three"] = replace(namespace.pods["three"], address="192.0.2.9")  # so a cut needs new rules
    nemesis.hold(notes.append)
    try:
        wait_until(lambda: min(asked("extend"), asked("renew_table")) > 8, 20)
        given_up.set()
        wait_until(lambda: notes, 20)
    finally:
        nemesis.close()
        given_up.set()
    assert "no answer" in notes[0]


def test_pods_are_not_taken_for_down_when_the_api_server_is(namespace):
    machine, reasons = connect(namespace.record()), []
    health = TargetHealth(machine, {}, lambda *_, **__: None)
    health.on_unobservable = reasons.append
    health.poll("web-1")
    machine.site.watch().pods = Mock(side_effect=ApiError("no answer"))
    health.poll("web-1")
    assert (reasons, health.trouble["web-1"]) == (["no answer"], "")


@pytest.mark.parametrize(
    ("ipv4", "ipv6", "why"),
    [
        ("connected", "silent", ""),
        ("refused", "connected", ""),
        ("refused", "silent", "Connection refused"),
        ("silent", "connected", "no answer within 1 s"),
        (None, "connected", "its agent cannot probe it: no answer"),
    ],
)
def test_with_agents_a_tcp_probe_needs_a_handshake(namespace, ipv4, ipv6, why):
    def call(operation, address="", **_):
        if operation == "reach" and ipv4 is None:
            raise HostError(operation, "no answer")
        return {"result": ipv6 if ":" in address else ipv4} if operation == "reach" else [1, 2]

    machine = namespace.with_agents()
    machine.site.agent = lambda _: SimpleNamespace(call=call)
    assert objection(Question(tcp=80, timeout=1), probe_target(machine, "web-1")) == why


def test_a_pod_is_named_once(namespace):
    with pytest.raises(InputError, match="more than once"):
        namespace.record(web={}, again={"labels": {"app": "web"}})


@pytest.mark.parametrize(
    ("operator", "values", "expected"),
    [
        ("In", ["x"], "yes no no"),
        ("NotIn", ["x"], "no yes yes"),
        ("Exists", [], "yes yes no"),
        ("DoesNotExist", [], "no no yes"),
    ],
)
def test_expressions_in_selectors(operator, values, expected):
    selector = {"matchExpressions": [{"key": "k", "operator": operator, "values": values}]}
    assert ["yes" if selects(selector, it) else "no" for it in ({"k": "x"}, {"k": "y"}, {})] == expected.split()


def test_the_clients_of_a_zone_lose_only_what_all_its_nodes_lose():
    cut = {("a1", "b1"), ("a1", "a2")}
    assert with_clients(cut, {"a1": "a", "a2": "a", "b1": "b"}) - cut == {("a1", "client-b")}


@pytest.mark.parametrize("text", ["current-context: prod\ncontexts: [{name: prod}]", "token: sesame: [", ""])
def test_another_context_is_never_used_and_no_token_is_quoted(tmp_path, text):
    (tmp_path / "config").write_text(text)
    with pytest.raises(InputError) as refusal:
        Api(Kubernetes(context="staging", namespace="shop", kubeconfig=str(tmp_path / "config")))
    assert "sesame" not in str(refusal.value)


def test_a_cut_covers_both_addresses_of_a_pod_and_of_its_service(namespace):
    machine, agent = namespace.with_agents(), MagicMock(**{"call.return_value": [1, 2]})
    pod = namespace.pods["three"]
    namespace.pods["three"] = replace(pod, status=pod.status | {"podIPs": [{"ip": "2001:db8::3"}]})
    machine.site.watch().labelled = lambda labels: [pod] if labels == {"is": "three"} else []
    fronts = ["198.51.100.3", "2001:db8::53"]
    service = {"selector": {"is": "three"}, "clusterIP": fronts[0], "clusterIPs": fronts}
    machine.site.agent, machine.site.items = lambda _: agent, lambda _: [{"spec": service}]
    machine.cut(Lease("f0", 15), {("web-1", "web-3")}, "drop").apply()
    scripts = "".join(call.kwargs.get("script", "") for call in agent.call.call_args_list)
    assert "ip6 daddr { 2001:db8::3, 2001:db8::53 } goto" in scripts
    assert f"ip daddr {{ {pod.address}, 198.51.100.3 }} goto" in scripts


def test_a_cut_counts_the_applications_packets_at_both_of_its_ends(namespace):
    machine, agent = namespace.with_agents(), MagicMock()
    agent.call.side_effect = lambda operation, **_: {"hit": 9, "own_hit": 4} if operation == "counters" else [1, 2]
    machine.site.agent = lambda _: agent
    assert machine.own_packets_stopped(Lease("f0", 15), {("web-1", "web-3")}, "drop") == 8


@pytest.mark.parametrize(("peers", "bypass"), [(["web-2"], "192.0.2.50"), (["web-2", "web-3"], ""), (["web-1"], "")])
def test_a_service_that_also_leads_to_others_is_a_way_past_a_fault_on_some_peers(namespace, monkeypatch, peers, bypass):
    machine = namespace.with_agents()
    namespace.objects["services"] = [{"spec": {"selector": {"app": "web"}, "clusterIP": "192.0.2.50"}}]
    machine.site.watch().labelled = lambda _: [machine.pod("web-2"), machine.pod("web-3")]
    host = SimpleNamespace(call=lambda *_, **__: "")
    plain = Victim(host=host, name="web-1", tag="t", process=(1, 1), network=None, peers=peers)
    monkeypatch.setattr(Linux, "victim", lambda *_, **__: plain)
    monkeypatch.setattr(machine, "_network", lambda _: None)
    assert machine.victim(None, "web-1", peers, everybody=False).bypass == bypass
