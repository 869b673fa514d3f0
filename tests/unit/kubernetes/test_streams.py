"""What a TCP probe concludes from port forwarding, which never confirms a connection."""

import json
import threading
from types import SimpleNamespace

import pytest

from chaos.kubernetes import streams
from chaos.kubernetes.api import Api
from chaos.kubernetes.settings import Kubernetes
from tests.helpers.servers.kubernetes import api_server

POD = SimpleNamespace(path=lambda action: f"/pods/web/{action}")


@pytest.fixture
def check(tmp_path):
    """Probe port 80 of a pod, whose kubelet treats that port and all others as told."""

    def check(own, others):
        def forward(stream):
            behaviour = own if stream.path.endswith("ports=80") else others
            if behaviour != "stuck":
                stream.send_on(0, b"\0\0")
                stream.send_on(1, b"\0\0")
            if behaviour == "greets":
                stream.send_on(0, b"hello")
            if behaviour != "refuses":
                over.wait()

        server.on_stream = forward
        streams.check_port(api, POD, 80, 0.5)

    over = threading.Event()
    with api_server() as server:
        clusters = [{"name": "c", "cluster": {"server": server.url}}]
        contexts = [{"name": "c", "context": {"cluster": "c"}}]
        (tmp_path / "config").write_text(json.dumps({"clusters": clusters, "contexts": contexts}))
        api = Api(Kubernetes(context="c", namespace="shop", kubeconfig=str(tmp_path / "config")))
        yield check
        over.set()


@pytest.mark.parametrize(("own", "others"), [("greets", "silent"), ("silent", "refuses")])
def test_a_port_is_open_if_it_greets_or_is_silent_while_others_refuse(check, own, others):
    check(own, others)


@pytest.mark.parametrize(
    ("own", "others", "error"),
    [
        ("silent", "silent", TimeoutError),
        ("silent", "stuck", TimeoutError),
        ("stuck", "refuses", TimeoutError),
        ("refuses", "refuses", ConnectionRefusedError),
    ],
)
def test_no_answer_is_not_a_good_answer(check, own, others, error):
    with pytest.raises(error):
        check(own, others)
