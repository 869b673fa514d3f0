"""The guide to game days on Kubernetes, followed by the administrator of a cluster."""

import os

import pytest

from tests.helpers.blackstart import Blackstart
from tests.helpers.places import DOCS
from tests.helpers.platform.guides import follow_guide

pytestmark = [pytest.mark.slow, pytest.mark.root, pytest.mark.timeout(1200)]
NAMESPACE = "try-etcd"
AGENTS = "blackstart-agents"


def test_a_reader_with_kubernetes_gets_what_the_guide_shows(kubernetes, tmp_path):
    # The reader's cluster has never had a game day, but other tests share this one.
    kubernetes.kubectl("delete", "namespace", AGENTS, "--ignore-not-found")
    kubernetes.provide_volumes()
    kubectl = tmp_path / "kubectl"
    kubectl.write_text(f'#!/bin/sh\nexec {kubernetes.folder / "in"} kubectl "$@"\n')
    kubectl.chmod(0o700)
    variables = {
        "PATH": f"{tmp_path}{os.pathsep}{os.environ['PATH']}",
        "KUBECONFIG": str(kubernetes.kubeconfig),
        "CONTEXT": "test",
        "NAMESPACE": NAMESPACE,
        "IMAGE": kubernetes.image,
        "ETCD_IMAGE": kubernetes.image,
    }
    page = (DOCS / "game-days/kubernetes.md").read_text()
    try:
        follow_guide(page, Blackstart(tmp_path, "kubernetes"), DOCS / "examples/kubernetes", **variables)
    finally:
        kubernetes.kubectl("delete", "namespace", NAMESPACE, "--ignore-not-found", "--wait=false")
