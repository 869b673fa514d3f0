"""The low-level Docker client, with readable errors for timeouts. Slow to import."""

from __future__ import annotations

from typing import Any

import docker
import requests.exceptions

from chaos.machines.errors import RuntimeFailed


class Engine(docker.APIClient):
    """A Docker client whose timeout errors name the request. Requests with a custom timeout keep their own error.

    ``~/.docker/config.json`` may name proxies, and the Docker client hands them to every container. A node speaks to
    its peers alone, and a proxy would stand between them.
    """

    def __init__(self, *args: Any, **settings: Any) -> None:
        super().__init__(*args, **settings)
        # No proxy leads to a socket, and the search for one takes a quarter of each request's time.
        self.trust_env = not self.base_url.startswith("http+docker://")

    def create_container(self, *args: Any, **settings: Any) -> Any:
        settings.setdefault("use_config_proxy", False)
        return super().create_container(*args, **settings)

    def send(self, request: Any, **settings: Any) -> Any:
        try:
            return super().send(request, **settings)
        except requests.exceptions.ReadTimeout as error:
            if settings.get("timeout") != self.timeout:
                raise
            raise RuntimeFailed(
                f"the Docker engine did not answer within {self.timeout:g} s ({request.method} {request.path_url}); "
                "is it overloaded, or stuck? docker ps shows whether it answers at all"
            ) from error
