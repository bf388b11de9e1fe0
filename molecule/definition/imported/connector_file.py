"""Read `connectors/NAME.yaml`, and reduce it to the operations that a version uses.

These files can be megabytes long, so they are read as plain data, outside the YAML limits of
process files. An error names its path in the file instead of its line.
"""

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Any, Final

import orjson

from molecule.component.conversions import plain_yaml
from molecule.component.imported_api import SCHEMA_PREFIX, Api, ApiOperation, Input, operation_name
from molecule.definition.syntax.findings import did_you_mean
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig

FOLDER: Final = "connectors"
BYTES_MAX: Final = 32 * 1024 * 1024
NAME: Final = re.compile(r"[a-z][a-z0-9_-]{0,62}")
_OPERATION_NAME_LENGTH_MAX: Final = 200
_REFERENCE: Final = re.compile(rb'[{,]"\$ref":"#/schemas/((?:[^"\\]|\\.)*)"')
"""Matches a reference in compact JSON, which is much faster than walking the schema."""
_SECTIONS: Final = {
    **dict.fromkeys(("protocol", "title"), str),
    **dict.fromkeys(("source", "overrides", "settings", "operations", "schemas"), dict),
}
_OPERATION_FIELDS: Final = {
    **dict.fromkeys(("summary", "effect"), str),
    **dict.fromkeys(("binding", "inputs", "output"), dict),
    "tags": list,
}
_INPUT_FIELDS: Final = {"required": bool, "description": str, "binding": dict, "schema": dict}
_OVERRIDE_FIELDS: Final = {"effect": str, "binding": dict}
_TYPE_NAMES: Final = {str: "a string", dict: "a map", list: "a list", bool: "true or false"}


@dataclass(frozen=True, slots=True)
class ConnectorFile:
    """The content of a connector file. Its values are shared and must not be modified."""

    protocol: str
    api: Api
    """The operations as imported, without `overrides`."""
    overrides: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    """The user's `effect` and `binding` entries, by operation. A re-import keeps them."""
    source: Mapping[str, Any] = field(default_factory=dict)
    """The location of the description and the selection, for a re-import."""

    def operation(self, name: str) -> ApiOperation:
        """Return an operation with its override applied."""
        operation, override = self.api.operations[name], self.overrides.get(name, {})
        return replace(
            operation,
            effect=Effect(override.get("effect") or operation.effect),
            binding={**operation.binding, **(override.get("binding") or {})},
        )

    def only(self, names: Collection[str]) -> "ConnectorFile":
        """Return a file with only these operations, their overrides and the schemas they reach."""
        operations = {name: one for name, one in self.api.operations.items() if name in names}
        roots = [root for operation in operations.values() for root in schemas_of(operation)]
        api = Api(operations, reachable(roots, self.api.schemas), self.api.settings)
        overrides = {name: one for name, one in self.overrides.items() if name in names}
        return ConnectorFile(self.protocol, api, overrides)

    def plain(self) -> dict[str, Any]:
        """Return the file's data."""
        return _without_empty(
            protocol=self.protocol,
            title=self.api.title,
            source=self.source,
            overrides=self.overrides,
            settings=self.api.settings,
            operations={name: _plain(one) for name, one in self.api.operations.items()},
            schemas=self.api.schemas,
        )


def is_connector_file(path: str) -> bool:
    """Return whether a repository path is that of a connector file."""
    return path.startswith(f"{FOLDER}/") and path.endswith(".yaml")


def schemas_of(operation: ApiOperation) -> list[Any]:
    """Return the schemas of an operation's output and inputs."""
    return [operation.output, *(one.schema for one in operation.inputs.values())]


def reachable(roots: Iterable[Any], schemas: Mapping[str, Any]) -> dict[str, Any]:
    """Return the shared schemas that `roots` refer to, directly or not, sorted by name."""
    names: set[str] = set()
    pending = references(list(roots))
    while pending := {name for name in pending - names if name in schemas}:
        names |= pending
        pending = references([schemas[name] for name in pending])
    return {name: schemas[name] for name in sorted(names)}


def references(schema: Any) -> set[str]:
    """Return the names of the shared schemas that a schema refers to directly."""
    return {orjson.loads(b'"%b"' % name) for name in _REFERENCE.findall(orjson.dumps(schema))}


def referenced_name(schema: Mapping[str, Any]) -> str:
    """Return the name of the shared schema that a schema refers to, or "" if there is none."""
    reference = schema.get("$ref")
    return reference.removeprefix(SCHEMA_PREFIX) if isinstance(reference, str) else ""


@lru_cache(maxsize=8)
def read(content: bytes) -> ConnectorFile:
    """Parse a connector file. Raises `InvalidConfig`."""
    if len(content) > BYTES_MAX:
        raise InvalidConfig(
            f"the file is larger than the limit of {BYTES_MAX} bytes; import fewer operations"
        )
    try:
        text = content.decode("utf-8-sig")
    except UnicodeDecodeError:
        raise InvalidConfig("the file is not valid UTF-8; save it as UTF-8") from None
    data = _checked(plain_yaml.load(text), _SECTIONS, "")
    if "protocol" not in data:
        raise InvalidConfig("protocol is missing")
    operations = {name: _operation(name, one) for name, one in data.get("operations", {}).items()}
    overrides = {
        name: _checked(one, _OVERRIDE_FIELDS, f"overrides.{name}: ")
        for name, one in data.get("overrides", {}).items()
    }
    for name, override in overrides.items():
        _effect(override.get("effect", Effect.ONCE), f"overrides.{name}")
    api = Api(operations, data.get("schemas", {}), data.get("settings", {}), data.get("title", ""))
    return ConnectorFile(data["protocol"], api, overrides, data.get("source", {}))


def _operation(name: str, value: Any) -> ApiOperation:
    where = f"operations.{name}"
    if not 0 < len(name) <= _OPERATION_NAME_LENGTH_MAX or operation_name(name) != name:
        raise InvalidConfig(f"{where}: a name has at most 200 letters, digits, _, - and .")
    data = _checked(value, _OPERATION_FIELDS, f"{where}: ")
    return ApiOperation(
        data.get("summary", ""),
        _effect(data.get("effect"), where),
        data.get("binding", {}),
        {
            key: Input(**_checked(one, _INPUT_FIELDS, f"{where}.inputs.{key}: "))
            for key, one in data.get("inputs", {}).items()
        },
        data.get("output", {}),
        tuple(map(str, data.get("tags", ()))),
    )


def _effect(value: Any, where: str) -> Effect:
    try:
        return Effect(value)
    except ValueError:
        raise InvalidConfig(f"{where}.effect: must be one of {', '.join(Effect)}") from None


def _checked(value: Any, types: Mapping[str, type], prefix: str) -> dict[str, Any]:
    """Return a map without its null entries, after checking its keys and their types."""
    if not isinstance(value, dict):
        raise InvalidConfig(f"{prefix}must be a map with the fields {', '.join(types)}")
    for key, item in value.items():
        if key not in types:
            raise InvalidConfig(f"{prefix}unknown field {key}; {did_you_mean(key, types)}")
        if item is not None and not isinstance(item, types[key]):
            raise InvalidConfig(f"{prefix}{key} must be {_TYPE_NAMES[types[key]]}")
    return {key: item for key, item in value.items() if item is not None}


def _plain(operation: ApiOperation) -> dict[str, Any]:
    return _without_empty(
        summary=operation.summary,
        tags=list(operation.tags),
        effect=operation.effect.value,
        binding=operation.binding,
        inputs={
            name: _without_empty(
                description=one.description,
                required=one.required,
                binding=one.binding,
                schema=one.schema,
            )
            for name, one in operation.inputs.items()
        },
        output=operation.output,
    )


def _without_empty(**entries: Any) -> dict[str, Any]:
    return {key: value for key, value in entries.items() if value}
