"""Translate an OpenAPI 2.0, 3.0 or 3.1 description into operations."""

from collections.abc import Iterable, Iterator
from typing import Any, Final

from molecule.component.imported_api import (
    STEP_FIELDS,
    Api,
    ApiOperation,
    Description,
    ImportResult,
    Input,
    operation_name,
    unique_name,
)
from molecule.connector_base.http.connector import SAFE_METHODS
from molecule.connectors.openapi import starter_connection
from molecule.connectors.openapi.documents import Documents, Node, short_text
from molecule.connectors.openapi.operation import BODY, OPTION_NAMES
from molecule.connectors.openapi.parameters import DELIMITERS, PLACEHOLDER
from molecule.connectors.openapi.schemas import Schemas
from molecule.formats.http.content_types import ContentType
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig

_EFFECTS: Final = {
    **dict.fromkeys(("get", "head", "options"), Effect.PURE),
    **dict.fromkeys(("put", "delete"), Effect.IDEMPOTENT),
    **dict.fromkeys(("post", "patch"), Effect.ONCE),
}
_JSON: Final = "application/json"
_FORM: Final = "application/x-www-form-urlencoded"
_MULTIPART: Final = "multipart/form-data"
_KEY_HEADERS: Final = ("idempotency-key", "x-idempotency-key")
_MANAGED_HEADERS: Final = frozenset({"accept", "authorization", "content-type", "content-length"})
_COLLECTION_STYLES: Final = {
    "ssv": "spaceDelimited",
    "pipes": "pipeDelimited",
    "tsv": "tabDelimited",
}
_LOCATIONS: Final = ("path", "query", "header", "cookie")
_RESERVED: Final = STEP_FIELDS | OPTION_NAMES | {BODY}


def read(description: Description) -> ImportResult:
    """Translate a description. Raises `InvalidConfig` if it is not OpenAPI 2 or 3."""
    documents = Documents(description)
    root = documents.root
    version = root["openapi"].text or root["swagger"].text
    if version.partition(".")[0] not in ("2", "3"):
        raise InvalidConfig(
            f"the OpenAPI version is {version[:20] or 'missing'}; 2.0, 3.0 and 3.1 are supported"
        )
    translator = _Translator(documents)
    operations: dict[str, ApiOperation] = {}
    nodes: dict[str, Node] = {}
    for path, item, method, node in _operations(documents):
        generated = _identifier(f"{method} {path}".replace("/", " "))
        name = _identifier(node["operationId"].text) or generated
        if name in operations:
            name = unique_name(generated, operations)
            documents.report(node, f"the operationId is a duplicate, so the name is {name}", name)
        operations[name] = translator.operation(name, path, item, method, node)
        nodes[name] = node
    for _, webhook in root["webhooks"].entries():
        documents.report(webhook, "webhooks are not imported; receive them with http.listen")
    connection, scheme = starter_connection.settings(documents, description.location)
    scopes = {
        name: starter_connection.scopes(documents, scheme, node)
        for name, node in nodes.items()
        if "authorization_url" in connection
    }
    title = short_text(f"{root['info']['title'].text} {root['info']['version'].text}")
    api = Api(operations, translator.schemas.shared(), title=title)
    return ImportResult(api, tuple(documents.unsupported), connection, scopes)


def _operations(documents: Documents) -> Iterator[tuple[str, Node, str, Node]]:
    for path, written in documents.root["paths"].entries():
        if not path.startswith("/"):
            if not path.startswith("x-"):
                documents.report(written, "the path does not start with / and is skipped")
            continue
        item = documents.resolve(written)
        for method in _EFFECTS:
            node = documents.resolve(item[method])
            if isinstance(node.value, dict):
                yield path, item, method, node
        for method in ("trace", "query", "additionalOperations"):
            if item[method].value is not None:
                documents.report(item[method], "the method is not supported and is skipped")


class _Translator:
    """Translates the operations of one description."""

    def __init__(self, documents: Documents) -> None:
        self._documents = documents
        self._root = documents.root
        self._is_v2 = not self._root["openapi"].text
        self._managed = _MANAGED_HEADERS | starter_connection.credential_headers(self._root)
        self.schemas = Schemas(documents)

    def operation(self, name: str, path: str, item: Node, method: str, node: Node) -> ApiOperation:
        # Some descriptions add a fragment to tell apart operations on one path.
        binding: dict[str, Any] = {"method": method.upper(), "path": path.partition("#")[0]}
        parameters = self._parameters(item, node)
        effect = _EFFECTS[method]
        for location, key in list(parameters):
            if location == "header" and key in _KEY_HEADERS:
                binding["key_header"] = parameters.pop((location, key))["name"].text
                effect = Effect.IDEMPOTENT if effect is Effect.ONCE else effect
        inputs = self._inputs(name, binding["path"], parameters)
        media_type, schema = self._body(node, parameters)
        if media_type and binding["method"] not in SAFE_METHODS:
            binding["content_type"] = media_type
            default = "" if method == "delete" else " Defaults to the document."
            inputs[BODY] = Input(schema, description=f"Request body.{default}")
        elif media_type and schema.get("properties") != {}:
            self._documents.report(node, f"{method.upper()} requests are sent without a body", name)
        accept, output = self._response(node)
        if accept:
            binding["accept"] = accept
        self._report_ignored(name, item, node)
        summary = short_text(node["summary"].text or node["description"].text)
        tags = tuple(short_text(tag.text) for tag in node["tags"].elements())
        self._documents.count(10 + len(tags))
        return ApiOperation(
            summary or f"{method.upper()} {path}", effect, binding, inputs, output, tags
        )

    def _report_ignored(self, name: str, item: Node, node: Node) -> None:
        if node["callbacks"].value:
            self._documents.report(node["callbacks"], "callbacks are not imported", name)
        servers = node["servers"].elements() or item["servers"].elements()
        usual = [server["url"].text for server in self._root["servers"].elements()[:1]]
        if servers and servers[0]["url"].text not in usual:
            what = f"the server is {servers[0]['url'].text[:200]}; use a connection to it"
            self._documents.report(servers[0], what, name)

    def _parameters(self, item: Node, node: Node) -> dict[tuple[str, str], Node]:
        """Return the parameters by location and name. An operation's replace those of its path."""
        parameters = {}
        for written in (*item["parameters"].elements(), *node["parameters"].elements()):
            self._documents.count(1)
            parameter = self._documents.resolve(written)
            location, name = parameter["in"].text, parameter["name"].text
            if name:
                parameters[location, name.lower() if location == "header" else name] = parameter
        return parameters

    def _inputs(
        self, operation: str, path: str, parameters: dict[tuple[str, str], Node]
    ) -> dict[str, Input]:
        placeholders = PLACEHOLDER.findall(path)
        declared = {
            ("path", name): Node({"name": name, "in": "path"}) for name in placeholders
        } | parameters
        inputs: dict[str, Input] = {}
        for (location, key), parameter in declared.items():
            is_unused = location == "path" and key not in placeholders
            is_managed = location == "header" and key in self._managed
            if is_unused or is_managed or location in ("body", "formData"):
                continue
            binding = self._binding(parameter)
            if location not in _LOCATIONS:
                what = f"the parameter is skipped: `in` must be one of {', '.join(_LOCATIONS)}"
                self._documents.report(parameter, what, operation)
                continue
            if binding.get("style", "form") not in DELIMITERS:
                what = f"a parameter in {location} with this style is skipped"
                self._documents.report(parameter, what, operation)
                continue
            written = parameter["name"].text
            name = _identifier(written).replace(".", "_") or location
            if name in _RESERVED or name in inputs:
                name = unique_name(f"{location}_{name}", inputs)
            schema = self._parameter_schema(parameter)
            summary = short_text(parameter["description"].text) or schema.get("description", "")
            inputs[name] = Input(
                schema,
                location == "path" or parameter["required"].value is True,
                self.schemas.summary(written, summary, parameter, parameter["schema"]),
                binding if name == written else {**binding, "name": written},
            )
            schema.pop("description", None)
        return inputs

    def _binding(self, parameter: Node) -> dict[str, Any]:
        """Return how a parameter is sent, without the entries that have OpenAPI 3's defaults."""
        location, style = parameter["in"].text, parameter["style"].text
        explode = parameter["explode"].value
        if self._is_v2 and parameter["type"].text == "array":
            collection = parameter["collectionFormat"].text
            style, explode = _COLLECTION_STYLES.get(collection, ""), collection == "multi"
        elif parameter["content"].value:
            style = "json"
        binding: dict[str, Any] = {"in": location}
        if style not in ("", "form", "simple"):
            binding["style"] = style
        if isinstance(explode, bool) and explode != (binding == {"in": "query"}):
            binding["explode"] = explode
        return binding

    def _parameter_schema(self, parameter: Node) -> dict[str, Any]:
        for _, content in parameter["content"].entries():
            return self.schemas.of(content["schema"])
        return self.schemas.of(parameter if self._is_v2 else parameter["schema"])

    def _body(
        self, node: Node, parameters: dict[tuple[str, str], Node]
    ) -> tuple[str, dict[str, Any]]:
        """Return the media type and the schema of the request body, or "" if there is none."""
        if not self._is_v2:
            return self._content(self._documents.resolve(node["requestBody"]))
        offered = self._media_types(node, "consumes")
        for (location, _), parameter in parameters.items():
            if location == "body":
                return _concrete(_preferred(offered)), self.schemas.of(parameter["schema"])
        fields = {name: one for (place, name), one in parameters.items() if place == "formData"}
        if not fields:
            return "", {}
        has_file = any(one["type"].text == "file" for one in fields.values())
        is_multipart = has_file or (_MULTIPART in offered and _FORM not in offered)
        return _MULTIPART if is_multipart else _FORM, {
            "type": "object",
            "required": [name for name, one in fields.items() if one["required"].value is True],
            "properties": {name: self.schemas.of(one) for name, one in fields.items()},
        }

    def _response(self, node: Node) -> tuple[str, dict[str, Any]]:
        """Return the JSON media type to ask for, if any, and the schema of the first success."""
        responses = dict(node["responses"].entries())
        for status in sorted(code for code in responses if code[:1] == "2") or ["default"]:
            response = self._documents.resolve(node["responses"][status])
            media_type, schema = self._content(response)
            if self._is_v2 and response["schema"].value is not None:
                media_type = _preferred(self._media_types(node, "produces"))
                schema = self.schemas.of(response["schema"])
            if media_type:
                return media_type if ContentType.parse(media_type).is_json else "", schema
        return "", {}

    def _content(self, node: Node) -> tuple[str, dict[str, Any]]:
        offered = dict(node["content"].entries())
        self._documents.count(len(offered))
        if not offered:
            return "", {}
        media_type = _preferred(offered)
        return _concrete(media_type), self.schemas.of(offered[media_type]["schema"])

    def _media_types(self, node: Node, key: str) -> list[str]:
        return [one.text for one in node[key].elements() or self._root[key].elements()] or [_JSON]


def _preferred(media_types: Iterable[str]) -> str:
    def rank(media_type: str) -> tuple[bool, ...]:
        parsed = ContentType.parse(media_type)
        return (
            parsed.media_type == _JSON,
            parsed.media_type == "application/merge-patch+json",
            parsed.is_json,
            parsed.media_type == _FORM,
            parsed.media_type == _MULTIPART,
        )

    return max(media_types, key=rank)


def _concrete(media_type: str) -> str:
    if media_type in ("*/*", "application/*", "application/*+json"):
        return _JSON
    return "application/octet-stream" if "*" in media_type else media_type


def _identifier(text: str) -> str:
    """Return a name in which `/` has become `.`, and other punctuation `_`."""
    return operation_name(text[:180].replace("/", "."), merge=True).strip("_.-")
