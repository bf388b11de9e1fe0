"""Describe one listener as an OpenAPI 3.1 operation, with the components that it refers to."""

from http.client import responses as status_phrases
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.http.listener_protocols import ProcessBodies
from molecule.component.http.problems import PROBLEM
from molecule.component.http.request_locations import Location
from molecule.connectors.http.listener._declared_api import XML, DeclaredApi, with_patterns
from molecule.connectors.http.listener._parameters import Parameter
from molecule.connectors.http.listener._responses import WITHOUT_BODY, Responses
from molecule.connectors.http.listener.caller_auth import PRESETS
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.json_schema_writer import to_json_schema
from molecule.model.types.field_types import Family

Json = dict[str, Any]

_SCHEMAS: Final = "#/components/schemas/"
_MEDIA_TYPES: Final = {"csv": "text/csv", "xml": XML, "json_lines": "application/x-ndjson"}
_TEXT: Final = {"type": "string"}
_TEXT_RULES: Final[dict[str, Json]] = {
    "path": {"pattern": r"^[\p{L}\p{M}\p{N}\p{P}\p{S} ]+$", "not": {"pattern": r"[/\\]|^\.\.?$"}},
    "query": {"pattern": r"^[^\x00]*$"},
}
"""The text that a listener accepts in a parameter."""
_PROBLEM: Final = {
    "type": "object",
    "description": "An error, as RFC 9457 defines it.",
    "required": ["type", "title", "status", "detail", "code", "retryable", "definite"],
    "properties": {
        **dict.fromkeys(("type", "title", "detail", "code"), _TEXT),
        "status": {"type": "integer"},
        "retryable": {"type": "boolean"},
        "definite": {"type": "boolean"},
        "in": {"enum": ["path", "query", "body"]},
        "field": {**_TEXT, "description": "The parameter or body field that was refused."},
    },
}
_ACCEPTED: Final = {
    "type": "object",
    "required": ["execution", "idempotency_key"],
    "properties": {"execution": _TEXT, "idempotency_key": _TEXT},
}
_SECURITY: Final = {
    "token": {"type": "http", "scheme": "bearer"},
    "oidc": {"type": "http", "scheme": "bearer", "bearerFormat": "JWT"},
    "basic": {"type": "http", "scheme": "basic"},
    "mtls": {"type": "mutualTLS"},
}


def describe(
    config: Config, process: str, summary: str, bodies: ProcessBodies, *, converts: bool
) -> Json:
    """Describe a listener. `converts` is False if its schema only validates the body."""
    api, method = DeclaredApi(config), config.text("method")
    schemes, components = _security_schemes(config), _Components(process)
    operation: Json = {
        "operationId": process,
        **({"summary": summary} if summary else {}),
        "security": [{name: []} for name in schemes],
        "parameters": [_parameter(each) for each in api.parameters],
    }
    if api.body is not None:
        accepted = api.body_media_types if converts else ("application/json",)
        operation["requestBody"] = {
            "required": bool(api.body.validation_errors(None)),
            "content": {
                each: _media(each, components.add(api.body, "Request", each), api.body)
                for each in accepted
            },
        }
    elif method not in ("GET", "DELETE"):
        is_raw = config.text("body") == "raw"
        media_type = "application/octet-stream" if is_raw else "application/json"
        media_type = _MEDIA_TYPES.get(bodies.request_format, media_type)
        operation["requestBody"] = {"content": {media_type: {"schema": {}}}}
    contents: dict[str, Json] = {"202": {"application/json": {"schema": _ACCEPTED}}}
    if config.text("reply") == "result":
        contents = _contents(api.responses, bodies, components)
    elif config.text("reply") == "empty":
        contents = {"200": {}}
    problems = ["400", "429", "default"]
    problems += ["401"] * bool(schemes) + ["404"] * (api.responses.result == "one")
    for status in problems:
        contents.setdefault(status, {})[PROBLEM] = {"schema": {"$ref": f"{_SCHEMAS}Problem"}}
    operation["responses"] = {
        status: {"description": _phrase(status), **({"content": content} if content else {})}
        for status, content in sorted(contents.items())
    }
    return {
        "path": config.text("path"),
        "method": method.lower(),
        "operation": operation,
        "components": {"schemas": components.schemas, "securitySchemes": schemes},
    }


class _Components:
    """Names schemas after their process, because each version has its own copy of a schema."""

    def __init__(self, process: str) -> None:
        self._process = process
        self.schemas: Json = {"Problem": _PROBLEM}

    def add(self, schema: Schema, role: str, media_type: str = "") -> Json:
        name, source = f"{self._process}.{schema.name or role}", with_patterns(schema.source)
        if media_type == XML and (for_xml := _without_nulls(source)) != source:
            name, source = f"{name}._xml", for_xml
        root = _relocated(source, name)
        if isinstance(root, dict):
            self.schemas |= {f"{name}.{key}": each for key, each in root.pop("$defs", {}).items()}
            root = {key: each for key, each in root.items() if key not in ("$id", "$schema")}
        self.schemas[name] = root
        return {"$ref": _SCHEMAS + name}


def _without_nulls(node: Any) -> Any:
    """Return a JSON Schema for XML, which has no null but may leave a typed element empty."""
    if isinstance(node, list):
        return [_without_nulls(item) for item in node]
    if not isinstance(node, dict):
        return node
    copy = {key: _without_nulls(item) for key, item in node.items()}
    match node.get("type"):
        case [str(kind), "null"] | ["null", str(kind)]:
            copy["type"] = kind
            if "enum" in copy:
                copy["enum"] = [each for each in copy["enum"] if each is not None]
            is_temporal = str(copy.get("format")).startswith(("date", "time"))
            if is_temporal or kind in ("integer", "number", "boolean"):
                return {"anyOf": [copy, {"const": ""}]}
    return copy


def _relocated(node: Any, name: str) -> Any:
    """Return a copy of a JSON Schema whose local references point into the component `name`."""
    if isinstance(node, list):
        return [_relocated(item, name) for item in node]
    if not isinstance(node, dict):
        return node
    copy = {key: _relocated(item, name) for key, item in node.items()}
    if isinstance(target := node.get("$ref"), str) and target.partition("/")[0] == "#":
        copy["$ref"] = _SCHEMAS + name + target.replace("#/$defs/", "#.", 1)[1:]
    return copy


def _contents(
    responses: Responses, bodies: ProcessBodies, components: _Components
) -> dict[str, Json]:
    """Return the media types of each status that the process itself may send."""
    contents: dict[str, Json] = {}
    for sent, media_type in bodies.responses:
        is_converted = sent in responses.schemas and (not media_type or media_type.endswith("json"))
        if not is_converted:
            contents.setdefault(str(sent or "default"), {})[media_type or "*/*"] = {}
    result = {"type": "array", "items": {}} if responses.result == "list" else {}
    contents.setdefault(str(responses.status), {responses.media_type: {"schema": result}})
    for status, declared in responses.schemas.items():
        schema = components.add(declared, str(status))
        if responses.describes_item(status):
            schema = {"type": "array", "items": schema}
        content = contents.setdefault(str(status), {})
        content[responses.media_type] = _media(responses.media_type, schema, declared)
    return contents | {str(status): {} for status in WITHOUT_BODY if str(status) in contents}


def _media(media_type: str, schema: Json, declared: Schema) -> Json:
    """Describe a body. XML needs its root element, whose name would default to the component's."""
    root, *inner = str(declared.shape.annotations.get("xml", {}).get("record", "")).split("/")
    if media_type != XML or not root:
        return {"schema": schema}
    for name in reversed(inner):
        schema = {"type": "object", "properties": {name: schema}}
    return {"schema": {**schema, "xml": {"name": root}}}


def _parameter(parameter: Parameter) -> Json:
    shape, schema = parameter.shape, with_patterns(to_json_schema(parameter.shape))
    if shape.innermost.family is Family.TEXT and "enum" not in shape.innermost.constraints:
        for keyword, rule in _TEXT_RULES[parameter.location].items():
            schema.get("items", schema).setdefault(keyword, rule)
    if parameter.default is not None:
        schema["default"] = parameter.default
    if shape.items is not None and shape.required:
        schema.setdefault("minItems", 1)
    described = {"description": schema.pop("description")} if shape.description else {}
    return {
        "name": parameter.name,
        "in": parameter.location,
        **described,
        "required": shape.required,
        "schema": schema,
    }


def _security_schemes(config: Config) -> Json:
    auth, preset = config.text("auth"), config.optional_text("preset")
    if auth == "shared_token":
        token = Location.parse(config.text("token_in"), "token_in")
        place = {"headers": "header", "query": "query"}.get(token.part)
        # OpenAPI cannot describe a credential in the body.
        return {auth: {"type": "apiKey", "in": place, "name": token.names[0]}} if place else {}
    if auth != "hmac":
        return {auth: _SECURITY[auth]} if auth in _SECURITY else {}
    header = PRESETS[preset].header if preset else config.text("signature").lower()
    description = "The HMAC signature of the request."
    return {header: {"type": "apiKey", "in": "header", "name": header, "description": description}}


def _phrase(status: str) -> str:
    return "Any other status" if status == "default" else status_phrases.get(int(status), status)
