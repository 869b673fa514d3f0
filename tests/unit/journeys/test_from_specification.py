"""Journeys from OpenAPI files, and when an audit makes them."""

import json
import re
from pathlib import Path

import pytest
import yaml

from chaos import cli
from chaos.audit.copy.project import Project
from chaos.commands.compose.options import Subject
from loadgen.journey.generators.from_specification import journeys_of
from loadgen.journey.generators.specification import Specification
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
            {"email": "{value}@example.com", "password": "{random}", "username": "{value}"},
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
        ({"$ref": "other.yaml#/Order"}, "other.yaml, which does not exist"),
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
    assert (write["post"], write["capture"]) == ("/${APP_OWNER}/repos", {"id": {"json": "name", "pattern": "[^/]+$"}})


def test_work_that_is_only_accepted_gets_time_to_appear(tmp_path):
    document = shop_of({"properties": {"note": TEXT}})
    document["paths"]["/orders"]["post"] |= returning({"properties": {"id": TEXT}}, "202")
    (draft,) = drafts_of(tmp_path, document).made
    assert yaml.safe_load(draft.text())["read"]["within"] == "30s"


def body_for(tmp_path, order):
    (draft,) = drafts_of(tmp_path, shop_of(order)).made
    return draft.document["write"]["json"]


def object_with(**fields):
    return {"type": "object", "properties": fields, "required": list(fields)}


@pytest.mark.parametrize(
    ("order", "body"),
    [
        (object_with(note=TEXT, slug=TEXT | {"pattern": "^[-a-z0-9]+$"}), {"note": "{value}", "slug": "{value}"}),
        (
            {"allOf": [object_with(kind={"type": "integer"}) | {"example": {"kind": 4}}, object_with(note=TEXT)]},
            {"kind": 4, "note": "{value}"},
        ),
        (object_with(note=TEXT, due=TEXT | {"example": "2020-02-29"}), {"note": "{value}", "due": "2060-02-29"}),
        ({}, {"note": "{value}"}),
    ],
)
def test_a_body_that_the_application_can_take_twice(tmp_path, order, body):
    assert body_for(tmp_path, order) == body


def test_a_parent_that_lists_the_child_which_includes_it(tmp_path):
    document = shop_of(object_with(note=TEXT) | {"oneOf": [{"$ref": "#/components/schemas/Gift"}]})
    parts = [{"$ref": "#/components/schemas/Order"}, object_with(wrapped={"type": "boolean"})]
    document["components"]["schemas"]["Gift"] = {"allOf": parts}
    assert drafts_of(tmp_path, document).made[0].document["write"]["json"] == {"note": "{value}", "wrapped": False}


def test_words_that_yaml_takes_for_booleans_stay_words(tmp_path):
    order = object_with(note=TEXT, ON={"enum": ["OFF"]}, zip=TEXT | {"example": "ZIP"})
    text = yaml.safe_dump(shop_of(order)).replace("'ON'", "on").replace("'OFF'", "off").replace("ZIP", "01234")
    (draft,) = drafts_of(tmp_path, text).made
    assert yaml.safe_load(draft.text())["write"]["json"] == {"note": "{value}", "on": "off", "zip": "01234"}


def test_an_alias_bomb_as_a_type_is_never_spelled_out(tmp_path):
    levels = "".join(f"x{level + 1}: &a{level + 1} [{f'*a{level}, ' * 9}]\n" for level in range(14))
    text = yaml.safe_dump(shop_of(object_with(note=TEXT, size={"type": "BOMB"}))).replace("BOMB", "*a14")
    assert len(drafts_of(tmp_path, f"x0: &a0 [x]\n{levels}{text}").made) == 1


def test_an_account_gets_a_random_password_no_privilege_and_no_recommendation(tmp_path, capsys):
    account = object_with(name=TEXT, admin={"type": "boolean", "example": True}, password=TEXT | {"example": "public"})
    assert body_for(tmp_path, account) == {"name": "{value}", "admin": False, "password": "{random}"}
    assert cli.run(["journey", str(tmp_path / "api.yaml"), f"--out={tmp_path}"]) == 0
    said = capsys.readouterr().out
    assert ("may create accounts" in said, "To try it" in said) == (True, False)


def test_journeys_with_a_caution_come_last(tmp_path):
    document = shop_of(object_with(note=TEXT))
    orders = document["paths"]["/orders"]
    document["paths"] |= {"/api-keys": orders, "/users/{user}/notes": orders, "/webhooks": orders}
    cautions = [(draft.name, draft.caution) for draft in drafts_of(tmp_path, document).made]
    assert cautions[:2] == [("/orders", ""), ("/users/notes", "")]
    assert cautions[2:] == [("/api-keys", "it creates keys"), ("/webhooks", "it changes settings")]


def test_every_operation_is_used_or_listed_and_a_bad_one_spoils_no_other(tmp_path):
    document = shop_of(object_with(note=TEXT))
    paths = document["paths"]
    paths["/orders/{order_id}"] |= {"patch": {}, "parameters": None}
    paths |= {"/orders/search": paths["/orders"], "/bad": {"post": {"parameters": [7]}}, "/logs": {"delete": {}}}
    paths |= {"/notes": {"put": paths["/orders"]["post"]}, "/notes/{id}": {"get": {}}}
    drafts = drafts_of(tmp_path, document)
    assert [next(iter(draft.document["write"].items()))[0] for draft in drafts.made] == ["put", "post"]
    assert list(drafts.left_out) == ["/bad"]
    assert {reason.split()[0]: set(labels) for reason, labels in drafts.unpaired.items()} == {
        "no": {"POST /session", "POST /bad"},
        "reads": {"GET /orders/search", "POST /orders/search"},
        "changes": {"PATCH /orders/{order_id}"},
        "deletions": {"DELETE /logs"},
    }


def test_a_servers_variables_pages_from_zero_and_a_bare_id(tmp_path):
    servers = [{"url": "{address}/{base}", "variables": {"address": {}, "base": {"default": "v2"}}}]
    document = shop_of(object_with(note=TEXT), servers=servers)
    orders = document["paths"]["/orders"]
    orders["get"]["parameters"][0]["schema"] = {"minimum": 0}
    orders["post"] |= returning(TEXT)
    journey = drafts_of(tmp_path, document).made[0].document
    assert journey["list"] == {"get": "/v2/orders", "query": {"page": "{page_index}"}, "items": "results"}
    assert re.search(journey["write"]["capture"]["id"]["pattern"], '"a-7"\n')[0] == "a-7"


@pytest.mark.parametrize(
    ("ways", "headers", "query"),
    [
        (["cookie", "jwt"], {"Authorization": "Bearer ${APP_TOKEN}"}, None),
        (["cookie"], {"Cookie": "sid=${APP_COOKIE}"}, None),
        (["query"], {}, {"sid": "${APP_API_KEY}"}),
    ],
)
def test_credentials_wherever_they_go(tmp_path, ways, headers, query):
    document = shop_of(object_with(note=TEXT), security=[{way: []} for way in ways])
    for place in ("cookie", "query"):
        document["components"]["securitySchemes"][place] = {"type": "apiKey", "in": place, "name": "sid"}
    journey = drafts_of(tmp_path, document).made[0].document
    assert (journey["headers"], journey["read"].get("query")) == (headers, query)


def test_files_are_read_only_from_below_its_own_directory(tmp_path):
    (tmp_path / "api/types").mkdir(parents=True)
    order = {"Order": object_with(note={"$ref": "#/Note"}, size={"$ref": "size.yaml"}), "Note": TEXT}
    for path in ("api/types/order.yaml", "outside.yaml"):
        (tmp_path / path).write_text(yaml.safe_dump(order))
    (tmp_path / "api/types/size.yaml").write_text("type: integer")
    (tmp_path / "api/link.yaml").symlink_to(tmp_path / "outside.yaml")
    assert body_for(tmp_path / "api", {"$ref": "types/order.yaml#/Order"}) == {"note": "{value}", "size": 1}
    for name in ("../outside.yaml", "link.yaml", "https://shop.invalid/order.yaml"):
        drafts = drafts_of(tmp_path / "api", shop_of({"$ref": f"{name}#/Order"}))
        assert "only files in or below its own directory" in drafts.left_out["POST /orders"]
