import pytest
import yaml

from chaos import cli
from chaos.systems.external import file

PEERS = "target: {mode: all, selector: {labelSelectors: {app: db}}}"


@pytest.fixture
def convert(tmp_path):
    def convert(kind, fields):
        spec = {"mode": "all", "duration": "1m30s", "selector": {"labelSelectors": {"app": "web"}}}
        manifest = {
            "kind": kind,
            "metadata": {"name": "it", "namespace": "shop"},
            "spec": spec | yaml.safe_load(f"{{{fields}}}"),
        }
        (tmp_path / "in.yaml").write_text(yaml.safe_dump(manifest), encoding="utf-16")
        return cli.run(["convert", str(tmp_path / "in.yaml"), "--context=c", f"--out={tmp_path}/out"])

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
        ("NetworkChaos", "action: loss, loss: {loss: '25', correlation: '25'}", "spec.loss.correlation"),
        ("NetworkChaos", "action: netem, corrupt: {corrupt: '1'}", "spec.corrupt"),
        ("NetworkChaos", "action: delay, delay: {latency: soon}", "spec.delay.latency"),
        ("DNSChaos", "action: error, patterns: [db.*]", "spec.patterns"),
    ],
)
def test_a_field_without_an_equivalent_is_refused_by_name(convert, tmp_path, capsys, kind, fields, named):
    assert convert(kind, fields) == 2
    assert f"{named}:" in capsys.readouterr().err
    assert not (tmp_path / "out").exists()
