"""Requests to the API server, as plain JSON. The official client reads the kubeconfig and authenticates."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from blackstart.errors import InputError
from chaos.kubernetes.settings import Kubernetes
from cluster.documents.problems import suggest
from cluster.runtime.base import RuntimeFailed

Json = dict[str, Any]
TIMEOUT_S = 15.0
GROUPS = {
    **dict.fromkeys(("statefulsets", "deployments", "daemonsets"), "apps"),
    "jobs": "batch",
    "poddisruptionbudgets": "policy",
    **{f"{it}subjectaccessreviews": "authorization.k8s.io" for it in ("", "self", "local")},
}


class ApiError(RuntimeFailed):
    """``status`` is 0 if the API server did not answer."""

    def __init__(self, message: str, status: int = 0) -> None:
        super().__init__(message)
        self.status = status


def path_of(resource: str, namespace: str = "", *rest: str) -> str:
    root = f"/apis/{GROUPS[resource]}/v1" if resource in GROUPS else "/api/v1"
    return "/".join([root, *(["namespaces", namespace] if namespace else []), resource, *rest])


def pinned(settings: Kubernetes, beside: Path = Path()) -> Kubernetes:
    """The settings with absolute kubeconfig paths, so that any later process reaches the same cluster."""
    usual = (os.environ.get("KUBECONFIG") or "~/.kube/config").split(os.pathsep)
    named = [beside / os.path.expanduser(it) for it in (settings.kubeconfig or "").split(os.pathsep) if it]
    paths = (os.path.abspath(os.path.expanduser(it)) for it in named or filter(None, usual))
    return settings.model_copy(update={"kubeconfig": os.pathsep.join(paths)})


class Api:
    """Thread-safe. Requests raise :class:`ApiError`."""

    def __init__(self, settings: Kubernetes) -> None:
        try:
            from kubernetes import client, config
        except ImportError:
            raise InputError("the Kubernetes client is missing", hint="pip install 'blackstart[kubernetes]'") from None
        self.context, files = settings.context, pinned(settings).kubeconfig
        self._configuration: Any = client.Configuration()
        self._configuration.connection_pool_maxsize = 64
        try:
            merged = config.kube_config.KubeConfigMerger(files).config
            known = [it["name"] for it in merged.value.get("contexts") or ()] if merged else []
            if self.context in known:
                config.load_kube_config(files, self.context, self._configuration, persist_config=False)
        except Exception as error:  # a parser's message could quote a token
            why = error if isinstance(error, config.ConfigException | OSError) else "it is not a valid kubeconfig"
            raise InputError(f"{files} cannot be used: {why}") from None
        if self.context not in known:
            hint = "'kubectl config get-contexts' lists them."
            raise InputError(
                f"there is no context '{self.context}' in {files}{suggest(self.context, known)}", hint=hint
            )
        self._pool = client.ApiClient(self._configuration).rest_client.pool_manager

    def _url(self, path: str, query: Json) -> str:
        return f"{self._configuration.host}{path}?{urlencode(query, doseq=True)}"

    def _credentials(self) -> dict[str, str]:
        """This runs a credential plug-in again if its token has expired."""
        return {it["key"]: it["value"] for it in self._configuration.auth_settings().values()}

    @contextmanager
    def _response(self, method: str, path: str, body: object, query: Json, timeout_s: float) -> Iterator[Any]:
        import urllib3

        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        try:
            with self._pool.request(
                method, self._url(path, query), body=None if body is None else json.dumps(body), preload_content=False,
                headers={"Content-Type": kind, **self._credentials()}, redirect=False,
                timeout=urllib3.Timeout(connect=TIMEOUT_S, read=timeout_s),
                retries=urllib3.Retry(1, respect_retry_after_header=False),
            ) as response:  # fmt: skip
                if response.status >= HTTPStatus.MULTIPLE_CHOICES:
                    raise ApiError(f"context {self.context}: {_message(response.data)}", response.status)
                yield response
        except urllib3.exceptions.HTTPError as error:
            why = str(getattr(error, "reason", error)).rpartition("): ")[2]
            raise ApiError(f"context {self.context}: no answer from {self._configuration.host}: {why}") from None

    def request(self, method: str, path: str, body: object = None, **query: Any) -> Json:
        with self._response(method, path, body, query, TIMEOUT_S) as response:
            return dict(json.loads(response.data))

    def items(self, resource: str, namespace: str = "", **query: Any) -> list[Json]:
        return list(self.request("GET", path_of(resource, namespace), **query)["items"] or ())

    def delete(self, path: str, **options: Any) -> None:
        """Delete an object, unless it is gone or another has taken its name."""
        try:
            self.request("DELETE", path, options)
        except ApiError as error:
            if error.status not in (HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT):
                raise

    def lines(self, path: str, timeout_s: float = TIMEOUT_S, **query: Any) -> Iterator[bytes]:
        with self._response("GET", path, None, query, timeout_s) as response:
            yield from response

    def websocket(self, path: str, **query: Any) -> Any:
        import websocket
        from kubernetes.stream import ws_client

        websocket.setdefaulttimeout(TIMEOUT_S)
        headers = {"sec-websocket-protocol": "v4.channel.k8s.io", **self._credentials()}
        try:
            url = ws_client.get_websocket_url(self._url(path, query))
            return ws_client.create_websocket(self._configuration, url, headers)
        except (OSError, websocket.WebSocketException) as error:
            raise ApiError(_message(getattr(error, "resp_body", None) or str(error).encode())) from None


def _message(body: bytes) -> str:
    try:
        return str(json.loads(body)["message"])
    except (ValueError, KeyError, TypeError):
        return body[:300].decode(errors="replace")
