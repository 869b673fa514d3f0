"""What is said when the API server does not grant, or does not tell."""

from unittest.mock import Mock

import pytest

from blackstart.errors import InputError
from chaos.kubernetes import permissions
from chaos.kubernetes.api import ApiError
from chaos.kubernetes.settings import Kubernetes


def refusal(namespace, *, allowed=True, forbidden="nothing"):
    def request(method, path, *_, **__):
        if path.endswith(forbidden):
            raise ApiError("forbidden", 403)
        return {"gitVersion": "v1", "status": {"allowed": allowed}, "items": [{"metadata": {"name": "shop"}}]}

    api = Mock(request=request, items=lambda it: request("GET", it)["items"])
    with pytest.raises(InputError) as error:
        permissions.require(api, Kubernetes(context="c", namespace=namespace, image="i"), permissions.TARGETS, "")
    return error.value


def test_a_role_that_cannot_be_checked_is_not_approved():
    assert "cannot be checked" in refusal("shop", forbidden="localsubjectaccessreviews").message


def test_a_mistyped_namespace_is_not_blamed_on_roles():
    error = refusal("shopp")
    assert "'shop'" in error.message
    assert "rbac" not in error.hint


def test_an_account_that_cannot_see_namespaces_is_asked_about_the_name():
    assert "spelt correctly" in refusal("shopp", allowed=False, forbidden="namespaces").message
