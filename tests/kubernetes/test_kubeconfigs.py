"""Given the same kubeconfig, a server and a proxy see the same of us as of ``kubectl``."""

import base64
import os
import ssl
import subprocess
from string import Template

import pytest

from blackstart.errors import InputError
from chaos.kubernetes.api import Api, ApiError
from chaos.kubernetes.settings import Kubernetes
from chaos.machines.docker.images.native import cache
from tests.helpers.servers.certificates import certificate
from tests.helpers.servers.kubernetes import api_server
from tests.helpers.servers.proxies import proxy_to

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]
TRUSTED = "server: https://$address, certificate-authority: server.pem"
BY_NAME = "server: https://api.invalid, certificate-authority: server.pem, tls-server-name: 127.0.0.1"
PLUG_IN = "exec: {apiVersion: client.authentication.k8s.io/v1, command: ./login, interactiveMode: Never}"
LOGIN = """#!/bin/sh
echo '{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": "of-plug-in"}}'
"""
CERTIFICATE = "client-certificate: server.pem, client-key: server.key"
CONTEXT = "contexts: [{name: it, context: {cluster: c, user: u}}]\n"


def clusters(cluster=TRUSTED):
    return f"clusters: [{{name: c, cluster: {{{cluster}}}}}]\n"


def users(user="token: written"):
    return f"users: [{{name: u, user: {{{user}}}}}]\n"


def config(cluster=TRUSTED, user="token: written"):
    return CONTEXT + clusters(cluster) + users(user)


REACHED = {
    "token": [config()],
    "token-file": [config(user="tokenFile: token")],
    "token-and-file": [config(user="token: written, tokenFile: token")],
    "token-and-missing-file": [config(user="token: written, tokenFile: absent")],
    "password": [config(user="username: a, password: b")],
    "plug-in": [config(user=PLUG_IN)],
    "plug-in-and-token": [config(user=f"token: written, {PLUG_IN}")],
    "plug-in-and-certificate": [config(user=f"{CERTIFICATE}, {PLUG_IN}")],
    "impersonation": [config(user="token: written, as: me, as-groups: [a, b]")],
    "authority-inline": [config("server: https://$address, certificate-authority-data: $authority")],
    "authority-of-the-system": [config("server: https://$address"), {"SSL_CERT_FILE": "$folder/server.pem"}],
    "insecure": [config("server: https://$address, insecure-skip-tls-verify: true")],
    "trailing-slash": [config(TRUSTED.replace("$address", "$address/"))],
    "split-files": [CONTEXT, clusters(), users()],
    "first-file-wins": [config(), users("token: later")],
    "empty-files": ["", config(), "# nothing yet\n"],
    "null-lists": ["clusters: null\ncontexts: null\nusers: null\n", config()],
    "byte-order-mark": ["\ufeff" + config().replace("\n", "\r\n")],
    "http-proxy": [config(f"{BY_NAME}, proxy-url: http://$proxy")],
    "http-proxy-login": [config(f"{BY_NAME}, proxy-url: http://me:p%40ss@$proxy")],
    "socks": [config(f"{BY_NAME}, proxy-url: socks5://$proxy")],
    "socks-login": [config(f"{BY_NAME}, proxy-url: socks5://me:p%40ss@$proxy")],
    "proxy-despite-no-proxy": [config(f"{BY_NAME}, proxy-url: http://$proxy"), {"NO_PROXY": "api.invalid"}],
    "proxy-for-this-machine": [config(f"{TRUSTED}, proxy-url: socks5://$proxy")],
    "proxy-of-the-environment": [config(BY_NAME), {"HTTPS_PROXY": "http://$proxy"}],
    "no-proxy-of-the-environment-for-this-machine": [config(), {"HTTPS_PROXY": "http://$proxy"}],
}
REFUSED = {
    "untrusted": [config("server: https://$address")],
    "missing-authority": [config(TRUSTED.replace("server.pem", "absent"))],
    "missing-token-file": [config(user="tokenFile: absent")],
    "unknown-proxy": [config(f"{TRUSTED}, proxy-url: ftp://$proxy")],
    "only-empty-files": [""],
    "broken-file": [config(), "clusters: ["],
}


@pytest.fixture(scope="module")
def kubectl(request):
    path = cache() / "kubernetes/bin/kubectl"
    if not path.exists():
        request.getfixturevalue("kubernetes")  # which installs it
    return path


@pytest.mark.parametrize("case", [*REACHED, *REFUSED])
def test_a_kubeconfig_is_read_as_kubectl_reads_it(kubectl, case, tmp_path, monkeypatch):
    public, tls = certificate(tmp_path)
    tls.verify_mode = ssl.CERT_OPTIONAL
    tls.load_verify_locations(public)
    (tmp_path / "token").write_text("of-file\n")
    (tmp_path / "login").write_text(LOGIN)
    (tmp_path / "login").chmod(0o700)
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)

    with api_server(tls) as server, proxy_to(server.server_port) as proxy:
        values = {"address": f"127.0.0.1:{server.server_port}", "proxy": f"127.0.0.1:{proxy.server_address[1]}"}
        values |= {"authority": base64.b64encode(public.read_bytes()).decode(), "folder": tmp_path}
        files = []
        for part in (REACHED | REFUSED)[case]:
            if isinstance(part, dict):
                for name, value in part.items():
                    monkeypatch.setenv(name, Template(value).substitute(values))
            else:
                files.append(tmp_path / f"config-{len(files)}")
                files[-1].write_text(Template(part).substitute(values))
        monkeypatch.setenv("KUBECONFIG", os.pathsep.join(map(str, files)))

        def seen(connect):
            server.requests.clear()
            proxy.asked.clear()
            try:
                connect()
            except (InputError, ApiError, subprocess.CalledProcessError) as error:
                print(error)
                return "refused", len(server.requests)
            names = ("Authorization", "Impersonate-User", "Impersonate-Group")
            return [server.requests[-1].get_all(name) for name in names], set(proxy.asked)

        expected = seen(lambda: run_kubectl(kubectl))
        assert (expected == ("refused", 0)) == (case in REFUSED)
        assert seen(lambda: our_client().items("pods")) == expected
        assert seen(lambda: our_client().websocket("/exec").shutdown()) == expected


def our_client():
    return Api(Kubernetes(context="it", namespace="shop"))


def run_kubectl(kubectl):
    command = [kubectl, "--context=it", "get", "--raw=/api/v1/pods", "--request-timeout=10s"]
    subprocess.run(command, check=True, stdin=subprocess.DEVNULL, capture_output=True)
