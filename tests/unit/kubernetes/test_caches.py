"""The caches of a namespace that would hide a lost write from a journey."""

import re

import pytest
import yaml

from chaos.kubernetes import discovery
from chaos.systems.file import TargetFile
from tests.unit.kubernetes.namespace import SELECTOR

CLAIM = {"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]}
JOURNEY = {"journey": ["notes.yaml"], "host": "http://web"}


def caches_of(namespace, nodes=(), settings=(), load=JOURNEY):
    kubernetes = {"context": "c", "namespace": "shop", **dict(settings)}
    written = {"kubernetes": kubernetes, "nodes": {"web": {}, **dict(nodes)}, "load": load}
    return discovery.discover(TargetFile.model_validate(written), namespace.folder / "targets.yaml", "bs000001").caches


def deploy(namespace, image, replicas=1, **spec):
    namespace.objects["deployments"].append({"metadata": {"name": "kv"}, "spec": {"selector": SELECTOR}})
    for number in range(replicas):
        namespace.add(f"kv-{number}", "a", owner="kv-77", **spec)
        namespace.pods[f"kv-{number}"].container()["image"] = image


def test_the_lines_that_the_message_gives_get_past_the_cache(namespace):
    assert caches_of(namespace) == ()
    deploy(namespace, "redis:7")
    (cache,) = caches_of(namespace)
    lines = {section: yaml.safe_load(line) for line, section in re.findall(r"'([^']+)' under '(\w+)'", cache.remedy)}
    assert [cache.nodes for cache in caches_of(namespace, lines["nodes"])] == [["kv"]]
    assert caches_of(namespace, lines["nodes"], lines["kubernetes"]) == ()


@pytest.mark.parametrize(
    ("image", "replicas", "spec", "is_kept"),
    [("redis", 1, CLAIM, True), ("redis", 2, {}, True), ("memcached", 2, {}, False)],
)
def test_a_restart_counts_only_if_it_empties_the_cache(namespace, image, replicas, spec, is_kept):
    deploy(namespace, image, replicas, **spec)
    assert bool(caches_of(namespace, {"kv": {}}, {"restart-before-reading": ["kv"]})) == is_kept


def test_no_cache_hides_anything_from_a_load_that_writes_nothing(namespace):
    deploy(namespace, "redis")
    assert caches_of(namespace, load={"urls": ["http://web/"]}) == ()
