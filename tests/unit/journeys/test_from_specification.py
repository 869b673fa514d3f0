"""Journeys from OpenAPI files, and when an audit makes them."""

import json
from pathlib import Path

import pytest
import yaml

from chaos import cli
from chaos.audit.copy.project import Project
from chaos.commands.compose.options import Subject
from chaos.journeys.from_specification import journeys_of
from chaos.journeys.specification import Specification
from tests.helpers.servers.shop import PASSWORD

TEXT = {"type": "string"}


def returning(schema, status="200"):
    return {"responses": {status: {"content": {"application/json": {"schema": schema}}}}}


def shop_of(order, **more):
    page = {"properties": {"results": {"type": "array"}}}
    body = {"requestBody": {"content": {"application/json": {"schema": {"$ref": "#/components/schemas/Order"}}}}}
    return {
        "servers": [{"url": "https://shop.invalid/api"}],
        "components": {"schemas": {"Order": order}, "securitySchemes": {"jwt": {"type": "http", "scheme": "bearer"}}},
        "paths": {
            "/orders": {
                "post": body | returning({"properties": {"id": {"type": "integer"}}}, "201"),
                "get": {"parameters": [{"name": "page", "in": "query"}]} | returning(page),
            },
            "/orders/{order_id}": {"get": {}, "delete": {}},
            "/session": {"post": body},
        },
    } | more


def drafts_of(tmp_path, document):
    (tmp_path / "api.yaml").write_text(document if isinstance(document, str) else yaml.safe_dump(document))
    specification = Specification(tmp_path / "api.yaml")
    return journeys_of(specification, specification.base_path())


def test_a_pair_becomes_a_journey_that_proves_itself(tmp_path, shop, monkeypatch):
    (tmp_path / "api.json").write_text(json.dumps(shop_of({"properties": {"note": TEXT}}, security=[{"jwt": []}])))
    assert cli.run(["journey", str(tmp_path / "api.json"), f"--out={tmp_path}"]) == 0
    (path,) = tmp_path.glob("*.journey.yaml")
    assert "shop.invalid" not in path.read_text()
    assert yaml.safe_load(path.read_text())["list"]["query"] == {"page": "{page}"}
    monkeypatch.setenv("APP_TOKEN", shop.sign_in(PASSWORD))
    assert cli.run(["journey", "--try", str(path), "--url", shop.url]) == 0
    assert not shop.orders


@pytest.mark.parametrize(
    ("fields", "required", "body"),
    [
        (
            {"state": {"enum": ["new"]}, "code": TEXT | {"maxLength": 3}, "title": TEXT, "n": {"type": "integer"}},
            ["state", "code", "n"],
            {"state": "new", "code": "bla", "n": 1, "title": "{value}"},
        ),
        (
            {"email": TEXT | {"format": "email", "example": "a@b.c"}, "password": TEXT, "username": TEXT},
            ["email", "password", "username"],
            {"email": "{value}@example.com", "password": "blackstart", "username": "{value}"},
        ),
        (
            {
                "id": {"type": "integer", "example": 10},
                "at": TEXT | {"readOnly": True},
                "note": {"anyOf": [{"type": "null"}, TEXT]},
            },
            ["id", "at"],
            {"id": "{number}", "note": "{value}"},
        ),
        (
            {"lines": {"type": "array", "items": {"allOf": [{"properties": {"text": TEXT}}, {"required": ["text"]}]}}},
            ["lines"],
            {"lines": [{"text": "{value}"}]},
        ),
    ],
)
def test_bodies_from_schemas(tmp_path, fields, required, body):
    (draft,) = drafts_of(tmp_path, shop_of({"properties": fields, "required": required})).made
    assert yaml.safe_load(draft.text())["write"]["json"] == body


def test_swagger_with_an_example_and_an_id_that_the_client_chooses(tmp_path):
    text = """
swagger: "2.0"
basePath: /v2
paths:
  /notes/{id}:
    parameters: [{name: id, in: path, type: string, format: uuid}]
    get: {}
    put: {parameters: [{name: note, in: body, schema: {example: {text: "{x}", due: 2030-01-02}}}]}
"""
    (draft,) = drafts_of(tmp_path, text).made
    assert draft.document["write"] == {"put": "/v2/notes/{uuid}", "json": {"text": "{value}", "due": "2030-01-02"}}


@pytest.mark.parametrize(
    ("order", "why"),
    [
        ({"properties": {"n": {"type": "integer"}}}, "no text field"),
        ({"$ref": "other.yaml#/Order"}, "does not contain other.yaml"),
        ({"$ref": "#/components/schemas/Order"}, "circle"),
        ({"required": ["a"], "properties": {"a": {"$ref": "#/components/schemas/Order"}}}, "12 levels"),
    ],
)
def test_what_cannot_be_made_is_named(tmp_path, order, why):
    drafts = drafts_of(tmp_path, shop_of(order))
    assert not drafts.made
    assert why in drafts.left_out["POST /orders"]


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("paths:\n  /a: {post: [\n", "line 2"),
        ('{"paths": {"/a": ', "line 1"),
        ("paths: {/a: {post: {parameters: [7]}}}", "'paths./a' has an unexpected form"),
        ("paths: " + "[" * 100_000, "line 1"),
        ("openapi: 3.1.0", "with 'paths'"),
        ("paths: {}\n" + "#" * (21 << 20), "larger than 20 MiB"),
    ],
    ids=range(6),
)
def test_a_broken_file_is_refused_with_the_place(tmp_path, capsys, text, problem):
    (tmp_path / "api.yaml").write_text(text)
    assert cli.run(["journey", str(tmp_path / "api.yaml"), f"--out={tmp_path}"]) == 2
    assert problem in " ".join(capsys.readouterr().err.split())


@pytest.mark.parametrize(
    ("allowed", "asked", "writes"),
    [([], None, True), (["dns"], None, False), (["dns"], True, True), ([], False, False)],
)
def test_an_audit_that_may_reach_production_generates_writes_only_if_asked(tmp_path, allowed, asked, writes):
    (tmp_path / "api.yaml").write_text(yaml.safe_dump(shop_of({"properties": {"note": TEXT}})))
    subject = object.__new__(Subject)
    subject.project, subject.allowed = Project("shop", Path(), {"services": {"web": {"ports": ["8080:80"]}}}), allowed
    traffic, gaps = subject.traffic(None, tmp_path / "api.yaml", None, None, asked, asked)
    assert traffic.follows_links == (not allowed if asked is None else asked)
    assert list(traffic.journeys) == (["orders.journey.yaml"] if writes else [])
    assert any(gap.what == "route:/orders/{order_id}" for gap in gaps) != writes, "the journey requests that route"
    assert any("--generate-writes" in gap.why for gap in gaps) == (bool(allowed) and asked is None)


def test_what_an_item_belongs_to_is_created_in_the_setup(tmp_path):
    anything = {"parameters": [{"name": "b", "in": "body", "schema": {"properties": {"data": {"type": "object"}}}}]}
    paths = {"/boards": {"post": anything}, "/boards/{board}/cards": {"post": anything, "get": {}}}
    (draft,) = drafts_of(tmp_path, {"paths": paths}).made
    journey = yaml.safe_load(draft.text())
    assert [(step["post"], list(step["capture"])) for step in journey["setup"]] == [("/boards", ["parent_1"])]
    assert journey["write"] == {"post": "/boards/{parent_1}/cards", "json": {"data": {"note": "{value}"}}}


def test_a_path_takes_a_name_where_it_wants_one_and_a_variable_where_nothing_creates_it(tmp_path):
    body = {"requestBody": {"content": {"application/json": {"schema": {"properties": {"name": TEXT}}}}}}
    created = body | returning({"properties": {"id": {"type": "integer"}, "name": TEXT}})
    item = {"get": {"parameters": [{"name": "repo", "in": "path", "schema": TEXT}]}}
    (draft,) = drafts_of(tmp_path, {"paths": {"/{owner}/repos": {"post": created}, "/{owner}/repos/{repo}": item}}).made
    write = draft.document["write"]
    assert (write["post"], write["capture"]) == ("/${APP_OWNER}/repos", {"id": {"json": "name"}})


def test_work_that_is_only_accepted_gets_time_to_appear(tmp_path):
    document = shop_of({"properties": {"note": TEXT}})
    document["paths"]["/orders"]["post"] |= returning({"properties": {"id": TEXT}}, "202")
    (draft,) = drafts_of(tmp_path, document).made
    assert yaml.safe_load(draft.text())["read"]["within"] == "30s"
