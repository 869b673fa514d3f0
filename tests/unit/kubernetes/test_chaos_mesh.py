import re

import pytest
import yaml

from chaos import cli
from chaos.systems import file

PEERS = "target: {mode: all, selector: {labelSelectors: {app: db}}}"


@pytest.fixture
def convert(tmp_path):
    def convert(kind, fields, *flags, namespace="shop"):
        spec = {"mode": "all", "duration": "1m30s", "selector": {"labelSelectors": {"app": "web"}}}
        manifest = {
            "kind": kind,
            "metadata": {"name": "it", "namespace": namespace},
            "spec": spec | yaml.safe_load(f"{{{fields}}}"),
        }
        (tmp_path / "in.yaml").write_text(yaml.safe_dump(manifest), encoding="utf-16")
        return cli.run(["convert", str(tmp_path / "in.yaml"), "--context=c", f"--out={tmp_path}/out", *flags])

    return convert


@pytest.mark.parametrize(
    ("kind", "fields", "expected"),
    [
        ("PodChaos", "action: pod-kill, gracePeriod: 5", "action: pod-delete, with: {grace: 5s}"),
        ("PodChaos", "action: pod-failure, mode: fixed, value: '2'", "action: crash, for: 90s"),
        ("PodChaos", "action: container-kill, containerNames: [app], duration: null", "action: crash, for: 1s"),
        ("NetworkChaos", "action: delay, delay: {latency: 90ms, jitter: 10ms}", "with: {delay: 80ms, jitter: 20ms}"),
        (
            "NetworkChaos",
            f"action: loss, loss: {{loss: '25'}}, {PEERS}",
            "targets: peers, with: {percent: 25, peers: role=selected}",
        ),
        ("NetworkChaos", "action: bandwidth, bandwidth: {rate: 1mbps, limit: 1, buffer: 1}", "with: {mbit: 8}"),
        (
            "NetworkChaos",
            f"action: partition, direction: from, {PEERS}",
            "with: {from: role=peers, direction: inbound}",
        ),
        ("NetworkChaos", "action: partition, externalTargets: [db.test]", "action: dependency-cut"),
        ("NetworkChaos", "action: partition, externalTargets: ['10.0.0.0/8:22']", "with: {host: 10.0.0.0/8, port: 22}"),
        ("NetworkChaos", "action: corrupt, corrupt: {corrupt: '3'}", "action: packet-loss, with: {percent: 3}"),
        ("StressChaos", "stressors: {cpu: {workers: 3}}", "with: {left-percent: 25}"),
        ("DNSChaos", "action: error", "action: dns-failure"),
    ],
)
def test_a_manifest_becomes_one_action(convert, tmp_path, kind, fields, expected):
    assert convert(kind, fields) == 0
    (action,) = yaml.safe_load((tmp_path / "out/it.yaml").read_text())["method"]
    assert action | yaml.safe_load(f"{{{expected}}}") == action
    targets = file.load(tmp_path / "out/it.targets.yaml")
    assert (targets.kubernetes.namespace, targets.nodes["selected"].labels) == ("shop", {"app": "web"})


@pytest.mark.parametrize(
    ("kind", "fields", "named"),
    [
        ("IOChaos", "", "kind"),
        ("PodChaos", "action: pod-kill, mode: random-max-percent", "spec.mode"),
        ("PodChaos", "action: pod-failure, duration: null", "spec.duration"),
        ("PodChaos", "action: pod-kill, selector: {namespaces: [a, b]}", "spec.selector.namespaces"),
        ("PodChaos", "action: pod-kill, selector: {labelSelectors: {a: b}, pods: {shop: [x]}}", "spec.selector.pods"),
        ("NetworkChaos", "action: delay, delay: {latency: 1s, reorder: {gap: 2}}", "spec.delay.reorder"),
        ("NetworkChaos", "action: delay, delay: {latency: 1s}, externalTargets: [db.test]", "spec.externalTargets"),
        ("NetworkChaos", "action: delay, delay: {latency: soon}", "spec.delay.latency"),
        ("DNSChaos", "action: error, patterns: [db.*]", "spec.patterns"),
    ],
)
def test_a_field_without_an_equivalent_is_refused_by_name(convert, tmp_path, capsys, kind, fields, named):
    assert convert(kind, fields) == 2
    assert f"{named}:" in capsys.readouterr().err
    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize(
    ("kind", "fields", "comment"),
    [
        ("NetworkChaos", "action: loss, loss: {loss: '25', correlation: '30'}", "without correlation 30"),
        ("NetworkChaos", "action: bandwidth, bandwidth: {rate: 1mbps, peakrate: 9}", "not peakrate 9"),
        ("NetworkChaos", f"action: partition, {PEERS.replace('all', 'one')}", "all pods of role=peers are hit"),
        ("StressChaos", "stressors: {memory: {workers: 1, oomScoreAdj: -5}}", "oomScoreAdj -5 can have no effect"),
    ],
)
def test_what_is_left_out_is_named_in_a_comment(convert, tmp_path, kind, fields, comment):
    assert convert(kind, fields) == 0
    assert comment in (tmp_path / "out/it.yaml").read_text().partition("title:")[0]


def test_all_problems_are_named_at_once_and_nothing_else(convert, capsys):
    fields = "action: netem, mode: some, delay: {latency: soon, jitter: 1s}, loss: {loss: '1', burst: 2}, device: eth1"
    assert convert("NetworkChaos", fields, namespace=None) == 2
    named = re.findall(r"in\.yaml: (\S+):", capsys.readouterr().err)
    assert named == ["spec.mode", "spec.selector.namespaces", "spec.delay.latency", "spec.device", "spec.loss.burst"]


@pytest.mark.parametrize(("written", "expected"), [(None, "given"), ("shop", "shop")])
def test_the_namespace_is_for_manifests_without_one(convert, tmp_path, written, expected):
    assert convert("PodChaos", "action: pod-kill", "-n", "given", namespace=written) == 0
    assert file.load(tmp_path / "out/it.targets.yaml").kubernetes.namespace == expected


def test_a_namespace_that_kubernetes_would_refuse_is_refused_with_the_rule(convert, capsys):
    assert convert("PodChaos", "action: pod-kill", namespace="Shop") == 2
    assert "lower-case" in capsys.readouterr().err
