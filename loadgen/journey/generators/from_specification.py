"""Generates journeys from an OpenAPI file, pairing operations that create something with those that read it. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from loadgen.journey.file import METHODS
from loadgen.journey.generators.bodies import Body, Schema, flat, type_of
from loadgen.journey.generators.cautions import caution_for
from loadgen.journey.generators.draft import GENERATED, Document, Draft
from loadgen.journey.generators.positions import field_names, json_path
from loadgen.journey.generators.specification import Malformed, Missing, Operation, Specification
from loadgen.journey.templates import literal

_ITEM = re.compile(r"(?P<collection>.*)/\{(?P<parameter>[^/{}]+)\}/?")
_ENVELOPES = ("data", "items", "results", "result", "records", "content")
_BODY_KINDS = {"application/x-www-form-urlencoded": "form", "multipart/form-data": "multipart"}
_SEARCH = re.compile(r"(?i)[/:_-](search|query|filter|find|lookup|validate|preview)/?$")
_LAST_SEGMENT = r"([^/?]+)/?(?:\?|$)"
_PAGING = {"page": "{page}", "offset": "{offset}", "skip": "{offset}"}


class Drafts(NamedTuple):
    """The journeys generated from an OpenAPI file, and why its other operations have none."""

    made: list[Draft]
    """Those with a caution come last."""
    left_out: dict[str, str]
    """Why an operation that creates something has no journey."""
    unpaired: dict[str, list[str]]
    """By reason, all other operations that no journey has."""


def journeys_of(specification: Specification, base_path: str) -> Drafts:
    """A journey for each POST or PUT to a collection that can be read, and otherwise for a PUT of an item.

    Raises :class:`Malformed` only if there is no journey besides.
    """
    items: dict[str, str] = {}
    for path in specification.paths():
        if item := _ITEM.fullmatch(path):
            items.setdefault(item["collection"], path)
    drafts = Drafts([], {}, {})
    used: set[str] = set()
    mistakes = []
    collections = {path.rstrip("/"): path for path in specification.paths() if not _ITEM.fullmatch(path)}
    for stem in {**collections, **items}:
        pair = None
        try:
            with specification.reading(f"paths.{stem}"):
                pair = Pair(specification, base_path, collections.get(stem, ""), items.get(stem, ""))
                if pair.create is not None and (pair.read or pair.listing) and not _SEARCH.search(stem):
                    drafts.made.append(pair.draft(pair.create))
                    used |= pair.used
        except Missing as why:
            drafts.left_out[pair.create.label if pair and pair.create else stem] = str(why)
        except Malformed as mistake:
            drafts.left_out[stem] = "it has an unexpected form"
            mistakes.append(mistake)
    if mistakes and not drafts.made:
        raise mistakes[0]
    drafts.made.sort(key=lambda draft: bool(draft.caution))
    for method, path in _operations_in(specification):
        label = f"{method} {path}"
        if label not in used and label not in drafts.left_out:
            drafts.unpaired.setdefault(_why_unpaired(method, path), []).append(label)
    return drafts


def _operations_in(specification: Specification) -> Iterator[tuple[str, str]]:
    for path in specification.paths():
        with suppress(Missing):
            item = specification.resolved(specification.document["paths"][path])
            yield from ((method.upper(), path) for method in METHODS if isinstance(item, dict) and method in item)


def _why_unpaired(method: str, path: str) -> str:
    if method == "GET" or _SEARCH.search(path):
        return "reads that no journey needs"
    if method == "DELETE":
        return "deletions of what no journey creates"
    if method == "PATCH" or (method == "PUT" and _ITEM.fullmatch(path)):
        return "changes of an existing item; each write must create its own"
    return "no GET of the same path, or of PATH/{id}, reads the result; record such a write, or write its journey"


class Pair:
    """The OpenAPI operations on a collection and on its items, from which one journey is drafted."""

    def __init__(self, specification: Specification, base_path: str, collection: str, item: str) -> None:
        self._specification = specification
        self._base_path = base_path
        self._parents: dict[str, str] = {}
        """The templates of the ids that the setup captures, by their parameters."""
        self._credential_in_query: dict[str, str] = {}
        self.used: set[str] = set()
        """The labels of the operations that its journey has."""
        self.read = specification.operation("get", item)
        self.listing = specification.operation("get", collection)
        self.create = specification.operation("post", collection)
        if self.create is None and self.read is not None:
            self.create = specification.operation("put", item)
        if self.create is None and self.read is not None and self._adds_by_put(collection):
            self.create = specification.operation("put", collection)
        self._delete = specification.operation("delete", item)
        match = _ITEM.fullmatch(item)
        self._parameter = match["parameter"] if match else ""

    def _adds_by_put(self, collection: str) -> bool:
        """A PUT of a whole list would replace what is there."""
        put = self._specification.operation("put", collection)
        if put is None:
            return False
        _, media = self._media_of(put)
        return type_of(flat(self._specification, media.get("schema", {}))) != "array"

    def draft(self, create: Operation) -> Draft:
        credentials = self._credentials(create)
        setup = self._create_parents(create)
        write, identifier, capture = self._creation(create)
        if capture and self.read:
            write["capture"] = {"id": capture}
        document: Document = {**credentials, "setup": setup, "write": write}
        document["caution"] = next(filter(None, map(_caution_for, [write, *setup])), "")
        listing = self._list()
        if self.read is not None:
            document["read"] = self._request(self.read, identifier)
        elif listing is not None:
            document["read"] = listing
        else:
            raise Missing("nothing reads what it creates")
        if "202" in map(str, create.definition.get("responses", {})):  # the work is done in the background
            document["read"] = document["read"] | {"within": "30s"}
        if listing is not None and "items" in listing:
            document["list"] = listing
        if self._delete is not None and self.read is not None:
            document["delete"] = self._request(self._delete, identifier)
        paths = [operation.path for operation in (self.read, self.listing) if operation is not None]
        name = re.sub(r"/\{[^/]*\}", "", create.path)
        return Draft(name, document, [f"{GENERATED} {self._specification.name}, for {create.label}."], paths)

    def _creation(self, create: Operation) -> tuple[Document, str, Document | None]:
        """The request that creates an item, the template of its id, and how that is captured."""
        kind, media = self._media_of(create)
        body = Body(self._specification, media)
        identifier, capture = self._identifier(create, body, flat(self._specification, media.get("schema", {})))
        value = body.value
        if kind != "json":
            value = {name: _form_text(field) for name, field in value.items()}
        return self._request(create, identifier) | {kind: value}, identifier, capture

    def _create_parents(self, create: Operation) -> list[Document]:
        """The requests that create what an item belongs to, such as the board of a card. A copy has no data, so an
        example serves only for a parent that cannot be created."""
        setup: list[Document] = []
        for parameter in re.finditer(r"/\{([^/{}]+)\}(?=/.)", create.path):
            collection = create.path[: parameter.start()]
            parent = Pair(self._specification, self._base_path, collection, create.path[: parameter.end()])
            parent._parents, parent._credential_in_query = self._parents, self._credential_in_query
            if parent.create is None:
                continue
            with suppress(Missing):
                request, _, capture = parent._creation(parent.create)
                if capture is not None:
                    name = f"parent_{len(setup) + 1}"
                    setup.append(request | {"capture": {name: capture}})
                    self._parents[parameter[1]] = f"{{{name}}}"
                    self.used |= parent.used
        return setup

    def _request(self, operation: Operation, identifier: str) -> Document:
        own = {self._parameter: identifier} if identifier else {}
        path = self._specification.filled(operation, self._variables_for(operation) | self._parents | own)
        request: Document = {operation.method: literal(self._base_path) + path}
        query = {name: literal(value) for name, value in self._specification.required_query(operation).items()}
        query |= self._credential_in_query
        headers = {}
        for name, parameter in operation.parameters.items():
            if parameter["in"] == "header" and "idempotency" in name.lower():
                headers[name] = "{uuid}"
            elif parameter["in"] == "header" and parameter.get("required"):
                headers[name] = literal(self._specification.example_of(name, operation))
        self.used.add(operation.label)
        return request | {field: value for field, value in {"query": query, "headers": headers}.items() if value}

    def _variables_for(self, operation: Operation) -> dict[str, str]:
        """A variable for each parameter in the path that has no example, such as the name of an account."""
        variables = {}
        for name in re.findall(r"\{(.*?)\}", operation.path):
            try:
                self._specification.example_of(name, operation)
            except Missing:
                variables[name] = "${APP_" + re.sub(r"\W", "_", name.upper(), flags=re.ASCII) + "}"
        return variables

    def _media_of(self, create: Operation) -> tuple[str, Schema]:
        """The field of a journey for an operation's body, and the body's schema and examples."""
        content = self._specification.resolved(create.definition.get("requestBody", {})).get("content", {})
        for media_type in sorted(content, key=lambda media_type: "json" not in media_type):
            if "json" in media_type or media_type in _BODY_KINDS:
                return _BODY_KINDS.get(media_type, "json"), content[media_type] or {}
        # Swagger has the body among the parameters.
        for parameter in create.parameters.values():
            if parameter["in"] == "body":
                return "json", parameter
        fields = {name: field for name, field in create.parameters.items() if field["in"] == "formData"}
        if not fields:
            raise Missing("it has neither a JSON body nor a form")
        required = [name for name, field in fields.items() if field.get("required")]
        return "form", {"schema": {"type": "object", "properties": fields, "required": required}}

    def _identifier(self, create: Operation, body: Body, schema: Schema) -> tuple[str, Document | None]:
        """The template of the new item's id, and how it is captured unless the client chooses it."""
        if not self._parameter:
            return "", None
        names = list(dict.fromkeys([self._parameter, "id", "uuid", "_id", "pk", "key", "slug"]))
        if create.method == "put" and _ITEM.fullmatch(create.path):
            parameter = create.parameters.get(self._parameter, {})
            return _chosen_id(flat(self._specification, parameter.get("schema", parameter))), None
        for name in names[:2]:
            if isinstance(body.value, dict) and name in body.value:
                # An example's id would make the second write replace the first.
                chosen = _chosen_id(flat(self._specification, schema["properties"].get(name, {})))
                body.put((name,), chosen)
                if name not in self._response_of(create)["properties"]:
                    return chosen, None
        response = self._response_of(create)
        if type_of(response) in ("string", "integer"):  # with or without the quotation marks of JSON
            return "{id}", {"pattern": r'[^\s"]+'}
        fields = response["properties"]
        candidates = [name for name in names if name in fields]
        if self._takes_text():  # then a numeric id is not what the path wants
            candidates += [name for name in ("username", "name") if name in fields]
            candidates.sort(key=lambda name: type_of(flat(self._specification, fields[name])) == "integer")
        if candidates[:1] == ["name"]:  # it may be the item's whole path, such as notes/7
            return "{id}", {"json": "name", "pattern": "[^/]+$"}
        if present := next(iter(candidates), None):
            return "{id}", {"json": json_path([present])}
        if any("location" in map(str.lower, response.get("headers", ())) for response in self._successes(create)):
            return "{id}", {"header": "Location", "pattern": _LAST_SEGMENT}
        guesses = [json_path([*envelope, name]) for envelope in ((), ("data",)) for name in ("id", self._parameter)]
        return "{id}", {"json": " || ".join(dict.fromkeys(guesses))}

    def _takes_text(self) -> bool:
        """Whether the path of an item has a name. Many files call a parameter a string although it is an id."""
        parameter = self.read.parameters.get(self._parameter, {}) if self.read else {}
        is_text = type_of(flat(self._specification, parameter.get("schema", parameter))) == "string"
        return is_text and not self._parameter.lower().endswith("id")

    def _successes(self, operation: Operation) -> Iterator[Mapping[str, Any]]:
        for status, response in operation.definition.get("responses", {}).items():
            if str(status).startswith("2"):
                yield self._specification.resolved(response) or {}

    def _response_of(self, operation: Operation) -> Schema:
        """The schema of an operation's success; an empty one if the file has none."""
        for response in self._successes(operation):
            for media in (response, *response.get("content", {}).values()):
                if media and "schema" in media:
                    return flat(self._specification, media["schema"])
        return flat(self._specification, {})

    def _list(self) -> Document | None:
        if self.listing is None:
            return None
        request = None
        with suppress(Missing):
            request = self._request(self.listing, "")
        if request is None:
            return None
        for name in self.listing.parameters.keys() & _PAGING.keys():
            parameter = self.listing.parameters[name]
            limits = flat(self._specification, parameter.get("schema", parameter))
            counts_from_0 = name == "page" and limits.get("default", limits.get("minimum")) == 0
            request["query"] = request.get("query", {}) | {name: "{page_index}" if counts_from_0 else _PAGING[name]}
        schema = self._response_of(self.listing)
        fields = {name: flat(self._specification, field) for name, field in schema["properties"].items()}
        arrays = [name for name, field in fields.items() if type_of(field) == "array"]
        arrays.sort(key=lambda name: name not in _ENVELOPES)
        if type_of(schema) == "array":
            return request | {"items": "@"}
        if arrays:
            return request | {"items": json_path(arrays[:1])}
        # The file does not describe the response.
        return request if fields else request | {"items": " || ".join([*_ENVELOPES, "@"])}

    def _credentials(self, create: Operation) -> Document:
        """What a way to authenticate needs, as variables. A session's cookie is the last resort, since it expires."""
        document = self._specification.document
        schemes = document.get("components", {}).get("securitySchemes") or document.get("securityDefinitions") or {}
        ways = create.definition.get("security", document.get("security")) or [{}]
        if {} in ways:
            return {}
        resolved = [[self._specification.resolved(schemes.get(name, {})) for name in way] for way in ways]
        credentials: Document = {}
        for scheme in min(resolved, key=lambda way: any(scheme.get("in") in ("cookie", "query") for scheme in way)):
            headers = credentials.setdefault("headers", {})
            if "basic" in (scheme.get("type"), str(scheme.get("scheme")).lower()):
                credentials["basic-auth"] = "${APP_USER}:${APP_PASSWORD}"
            elif scheme.get("type") != "apiKey":
                headers["Authorization"] = "Bearer ${APP_TOKEN}"
            elif scheme.get("in") == "header":
                headers[scheme["name"]] = "${APP_API_KEY}"
            elif scheme.get("in") == "cookie":
                headers["Cookie"] = literal(scheme["name"]) + "=${APP_COOKIE}"
            else:
                self._credential_in_query[scheme["name"]] = "${APP_API_KEY}"
        return credentials


def _caution_for(request: Document) -> str:
    body = request.get("json") or request.get("form") or request.get("multipart")
    return caution_for(request.get("post") or request["put"], field_names(body))


def _chosen_id(schema: Schema) -> str:
    if type_of(schema) in ("integer", "number"):
        return "{number}"
    return "{uuid}" if schema.get("format") == "uuid" else "{value}"


def _form_text(value: Any) -> Any:
    if isinstance(value, list):
        return [_form_text(part) for part in value]
    return str(value).lower() if isinstance(value, bool) else str(value)
