"""Import a JSON Schema, or one schema of an OpenAPI description, as a self-contained file."""

import posixpath
import re
from contextlib import suppress
from typing import Any, Final
from urllib.parse import unquote

import orjson

from molecule.component.imported_api import Description
from molecule.connectors.openapi.documents import Documents, Node
from molecule.design.schemas.inputs import ImportRequest, Translation, choose
from molecule.formats.schemas import shape_limits
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.json_schema_reader import from_json_schema
from molecule.formats.schemas.sources import FOLDER
from molecule.model.codec import lossless_json
from molecule.model.errors import InvalidConfig

_SCHEMA_MAPS: Final = ("properties", "patternProperties", "dependentSchemas", "dependencies")
_SUBSCHEMAS: Final = (
    *("items", "prefixItems", "additionalItems", "unevaluatedItems", "contains"),
    *("additionalProperties", "unevaluatedProperties", "propertyNames"),
    *("allOf", "anyOf", "oneOf", "not", "if", "then", "else"),
)
_RULES: Final = frozenset({"type", "enum", "const", "$ref", *_SCHEMA_MAPS, *_SUBSCHEMAS})
_LEFT_OUT: Final = ("$id", "id", "$schema", "$defs", "definitions", "example", "examples")


def translate(request: ImportRequest) -> Translation:
    """Return the selected schema with everything that it refers to."""
    content = request.files[request.paths[0]]
    documents = Documents(Description(content, fetch=lambda name: _included(request, name)))
    root = selected = documents.root
    is_api = bool(root["openapi"].text or root["swagger"].text)
    choices = _choices(documents)
    is_library = choices and not root.value.keys() & _RULES
    if is_api or is_library or request.select:
        selected = choices[choose("select", request.select, choices, "schema")]
    if not isinstance(selected.value, dict) or not selected.value.keys() & _RULES:
        raise InvalidConfig("this is not a JSON Schema: it needs a map with `type` or `properties`")
    shape_limits.check(from_json_schema(selected.value, root.value))  # Before the slower steps.
    bundler = _Bundler(documents, is_api=is_api)
    schema = root.value if selected is root and _compiles(root.value) else bundler.bundle(selected)
    file = f"{request.name}/schema.json"
    text = lossless_json.dumps(schema, option=orjson.OPT_INDENT_2).decode()
    return Translation({"json_schema": file}, {FOLDER + file: f"{text}\n"}, bundler.notes)


def _included(request: ImportRequest, reference: str) -> bytes:
    if "://" in reference:
        for path in request.paths:
            if posixpath.basename(path) == posixpath.basename(reference):
                return request.files[path]
        raise InvalidConfig("URLs are not fetched; download the file and import both together")
    folder = posixpath.dirname(request.paths[0])
    path = posixpath.normpath(posixpath.join(folder, unquote(reference)))
    if path not in request.files:
        raise InvalidConfig("the file is missing; import both files together")
    return request.files[path]


def _choices(documents: Documents) -> dict[str, Node]:
    """Return the named schemas, and the bodies as `OPERATION.request` and `OPERATION.STATUS`."""
    root = documents.root
    sections = (root["components"]["schemas"], root["definitions"], root["$defs"])
    choices = {name: node for section in sections for name, node in section.entries()}
    for path, item in root["paths"].entries():
        for method, operation in documents.resolve(item).entries():
            name = operation["operationId"].text or f"{method} {path}"
            older = (one for one in operation["parameters"].elements() if one["in"].text == "body")
            request = next(older, operation["requestBody"])
            for part, written in (("request", request), *operation["responses"].entries()):
                body = documents.resolve(written)
                media = sorted(body["content"].entries(), key=lambda one: "json" not in one[0])
                if (schema := (media[0][1] if media else body)["schema"]).value:
                    choices[f"{name}.{part}"] = schema
    return choices


def _compiles(schema: Any) -> bool:
    with suppress(InvalidConfig):
        return bool(Schema(schema))
    return False


class _Bundler:
    """Copies a schema, and moves the targets of its references into `$defs`."""

    def __init__(self, documents: Documents, *, is_api: bool) -> None:
        self._documents, self._is_api = documents, is_api
        self._names: dict[str, str] = {}
        self._definitions: dict[str, Any] = {}
        self._pending: list[Node] = []
        self.notes: list[str] = []

    def bundle(self, node: Node) -> Any:
        schema = self._copy(node)
        while self._pending:
            target = self._pending.pop()
            self._definitions[self._names[target.location]] = self._copy(target)
        dialect = self._documents.root["$schema"].text
        if dialect and _compiles({"$schema": dialect}):
            schema = {"$schema": dialect, **schema}
        return schema | ({"$defs": self._definitions} if self._definitions else {})

    def _copy(self, node: Node) -> Any:
        self._documents.count(1)
        if isinstance(node.value, list):
            return [self._copy(element) for element in node.elements()]
        if not isinstance(node.value, dict):
            return node.value
        schema: dict[str, Any] = {}
        for key, child in node.entries():
            if key == "$ref":
                schema[key] = self._reference(node)
            elif key in _SCHEMA_MAPS:
                schema[key] = {name: self._copy(one) for name, one in child.entries()}
            elif key == "pattern" and not _compiles({key: child.value}):
                self.notes.append(f"{node.location}: the pattern is unsupported and is not checked")
            elif key not in _LEFT_OUT:
                schema[key] = self._copy(child) if key in _SUBSCHEMAS else child.value
        return _standard(schema, node) if self._is_api else schema

    def _reference(self, node: Node) -> str:
        self._documents.unsupported.clear()
        target = self._documents.follow(node)
        for problem in self._documents.unsupported:
            raise InvalidConfig(f"{problem.location}: {problem.what.replace('ignored', 'broken')}")
        if target.location not in self._names:
            last = posixpath.basename(target.pointer or posixpath.splitext(target.document)[0])
            name = re.sub(r"[^A-Za-z0-9_.]", "_", last) or "Root"
            name += f"-{len(self._names)}" * (name in self._definitions)
            self._names[target.location], self._definitions[name] = name, {}
            self._pending.append(target)
        return f"#/$defs/{self._names[target.location]}"


def _standard(schema: dict[str, Any], node: Node) -> dict[str, Any]:
    """Replace the keywords that only OpenAPI has."""
    for bound, exclusive in (("minimum", "exclusiveMinimum"), ("maximum", "exclusiveMaximum")):
        if isinstance(schema.get(exclusive), bool) and schema.pop(exclusive) and bound in schema:
            schema[exclusive] = schema.pop(bound)
    if schema.get("type") == "file":
        del schema["type"]
    if "discriminator" in schema and "oneOf" in schema:
        schema["anyOf"] = schema.pop("oneOf")  # Without their discriminator, they may overlap.
    if "required" in schema:
        # The schema serves requests and responses, and these fields occur in only one of them.
        schema["required"] = [
            name
            for name in dict.fromkeys(one.text for one in node["required"].elements())
            if not any(node["properties"][name][key].value for key in ("readOnly", "writeOnly"))
        ]
    if True in (schema.pop("nullable", False), schema.pop("x-nullable", False)):
        return {"anyOf": [schema, {"type": "null"}]}
    return schema
