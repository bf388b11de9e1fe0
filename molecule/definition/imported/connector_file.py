"""Read `connectors/NAME.yaml`, and reduce it to the operations that a version uses.

These files can be megabytes long, so they are read as plain data, outside the YAML limits of
process files. An error starts with its path in the file, from which `key_positions` finds its line.
"""

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Any, Final

import orjson

from molecule.component.conversions import plain_yaml
from molecule.component.imported_api import (
    RECORD,
    SCHEMA_PREFIX,
    Api,
    ApiOperation,
    Input,
    Profile,
    operation_name,
)
from molecule.definition.imported import key_positions, profile_sections, record_operations
from molecule.definition.imported.plain_checks import checked, effect
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig

FOLDER: Final = "connectors"
BYTES_MAX: Final = 32 * 1024 * 1024
NAME: Final = re.compile(r"[a-z][a-z0-9_-]{0,62}")
HAND_WRITTEN: Final = "http"
"""The protocol that no import writes."""
_OPERATION_NAME_LENGTH_MAX: Final = 200
_REFERENCE: Final = re.compile(rb'[{,]"\$ref":"#/schemas/((?:[^"\\]|\\.)*)"')
"""Matches a reference in compact JSON, which is much faster than walking the schema."""
_SECTIONS: Final = {
    **dict.fromkeys(("protocol", "title"), str),
    **dict.fromkeys(("source", "overrides", "settings", "operations", "schemas"), dict),
    **dict.fromkeys(profile_sections.SECTIONS, dict),
}
_OPERATION_FIELDS: Final = {
    **dict.fromkeys(("summary", "effect"), str),
    **dict.fromkeys(("binding", "inputs", "output"), dict),
    "tags": list,
}
_INPUT_FIELDS: Final = {"required": bool, "description": str, "binding": dict, "schema": dict}
_OVERRIDE_FIELDS: Final = {"effect": str, "binding": dict, "paging": dict}
_PAGING_FIELDS: Final = {
    **dict.fromkeys(("by", "parameter", "items", "next", "more"), str),
    "total": object,
    "first": int,
}


@dataclass(frozen=True, slots=True)
class ConnectorFile:
    """The content of a connector file. Its values are shared and must not be modified."""

    protocol: str
    api: Api
    """The operations as written or derived from record types, without their own `overrides`."""
    overrides: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    """The user's `effect`, `paging` and `binding` entries, by operation. A re-import keeps them."""
    source: Mapping[str, Any] = field(default_factory=dict)
    """The location of the description and the selection, for a re-import."""
    sections: Mapping[str, Any] = field(default_factory=dict)
    """The sections that make the file a profile, as written."""
    profile: Profile | None = None
    """None for an import whose only section is `connection`, which no step or version uses."""
    repeated_key: tuple[str, key_positions.Position] | None = field(default=None, compare=False)
    """A key that an import has twice. The last value is used."""

    @property
    def is_profile(self) -> bool:
        """Whether the file describes an application, and is not only an imported API."""
        return self.profile is not None or bool(self.sections)

    @property
    def is_hand_written(self) -> bool:
        """Whether the file is a profile whose operations were not imported."""
        return self.is_profile and not self.source and self.protocol in (HAND_WRITTEN, "odata")

    @property
    def application(self) -> Mapping[str, Any]:
        """The `application` section."""
        return self.sections.get("application") or {}

    @property
    def connection(self) -> Mapping[str, Any]:
        """The `connection` section."""
        return self.sections.get("connection") or {}

    @property
    def records(self) -> Mapping[str, Mapping[str, Any]]:
        """The record types, with `defaults` and `overrides` applied."""
        return self.profile.records if self.profile else {}

    @property
    def webhooks(self) -> Mapping[str, Mapping[str, Any]]:
        """The webhooks, with `overrides` applied."""
        return self.profile.webhooks if self.profile else {}

    def with_sections(self, sections: Mapping[str, Any]) -> ConnectorFile:
        """Add a profile's sections, and the operations of its records. Raises `InvalidConfig`."""
        if not _own_overrides(self.protocol, sections):
            profile_sections.check_connection(sections.get("connection", {}))
            return replace(self, sections=sections)
        profile = profile_sections.read(self.protocol, sections, self.overrides)
        written, derived = self.written_operations(), record_operations.of(profile)
        if taken := written.keys() & derived.keys():
            raise InvalidConfig(f"operations.{min(taken)}: a record type has this step; rename it")
        api = replace(self.api, operations=derived | written)
        return replace(self, api=api, sections=sections, profile=profile)

    def is_profile_step(self, name: str) -> bool:
        """Return whether an operation is hand-written or derived from a record type."""
        is_derived = RECORD in self.api.operations[name].binding
        return self.profile is not None and (self.is_hand_written or is_derived)

    def written_operations(self) -> dict[str, ApiOperation]:
        """Return the operations that are not derived from a record type."""
        operations = self.api.operations.items()
        return {name: x for name, x in operations if not (self.profile and RECORD in x.binding)}

    def operation_overrides(self) -> set[str]:
        """Return the names of the operations that `overrides` refers to."""
        return self.overrides.keys() - _own_overrides(self.protocol, self.sections)

    def operation(self, name: str) -> ApiOperation:
        """Return an operation with its override applied."""
        operation, override = self.api.operations[name], self.overrides.get(name, {})
        paging = {"paging": override["paging"]} if override.get("paging") else {}
        parameter = paging and (paging["paging"].get("parameter") or paging["paging"].get("by"))
        return replace(
            operation,
            inputs=_with_optional(operation.inputs, parameter) if parameter else operation.inputs,
            effect=Effect(override.get("effect") or operation.effect),
            binding={**operation.binding, **(override.get("binding") or {}), **paging},
        )

    def only(self, names: Collection[str]) -> ConnectorFile:
        """Return a file with only these operations, their overrides and the schemas they reach."""
        operations = {name: one for name, one in self.api.operations.items() if name in names}
        roots = [root for operation in operations.values() for root in schemas_of(operation)]
        api = Api(operations, reachable(roots, self.api.schemas), self.api.settings)
        unused = self.operation_overrides().difference(names)
        overrides = {name: one for name, one in self.overrides.items() if name not in unused}
        if self.profile is None:
            return ConnectorFile(self.protocol, api, overrides)
        # Without a `source`, the operations would be read as hand-written ones.
        source = {"imported": True} if self.source else {}
        reduced = ConnectorFile(self.protocol, api, overrides, source, profile=self.profile)
        return reduced.with_sections(self.sections)

    def plain(self) -> dict[str, Any]:
        """Return the file's data."""
        return _without_empty(
            protocol=self.protocol,
            title=self.api.title,
            source=self.source,
            overrides=self.overrides,
            settings=self.api.settings,
            **self.sections,
            operations={name: _plain(one) for name, one in self.written_operations().items()},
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
    loaded, repeated = _load(text)
    data = checked(loaded, _SECTIONS, "")
    if "protocol" not in data:
        raise InvalidConfig("protocol is missing")
    operations = {name: _operation(name, one) for name, one in data.get("operations", {}).items()}
    sections = {name: data[name] for name in profile_sections.SECTIONS if name in data}
    overrides, own = dict(data.get("overrides", {})), _own_overrides(data["protocol"], sections)
    if repeated and own:
        path, (line, _) = repeated
        raise InvalidConfig(f"{path}: is written twice; rename or remove one of them", line=line)
    for name in overrides.keys() - own:
        overrides[name] = checked(overrides[name], _OVERRIDE_FIELDS, f"overrides.{name}: ")
        effect(overrides[name].get("effect", Effect.ONCE), f"overrides.{name}.effect")
        if paging := overrides[name].get("paging"):
            where = f"overrides.{name}.paging: "
            overrides[name]["paging"] = checked(paging, _PAGING_FIELDS, where)
    api = Api(operations, data.get("schemas", {}), data.get("settings", {}), data.get("title", ""))
    source = data.get("source", {})
    file = ConnectorFile(data["protocol"], api, overrides, source, repeated_key=repeated)
    return file.with_sections(sections)


def _load(text: str) -> tuple[Any, tuple[str, key_positions.Position] | None]:
    """Return a file's data, and a key that it repeats."""
    try:
        data = plain_yaml.load(text, unique_keys=True)
    except InvalidConfig:
        return plain_yaml.load(text), key_positions.repeated_key(text)
    is_json = text.lstrip().startswith("{")  # The JSON parser accepts repeated keys.
    return data, key_positions.repeated_key(text) if is_json else None


def _own_overrides(protocol: str, sections: Mapping[str, Any]) -> Collection[str]:
    """Return the entries of `overrides` that change a profile's sections, not an operation."""
    is_import = protocol not in (HAND_WRITTEN, "odata") and sections.keys() <= {"connection"}
    is_profile = protocol == HAND_WRITTEN or (sections and not is_import)
    return profile_sections.OVERRIDABLE if is_profile else ()


def _with_optional(inputs: Mapping[str, Input], parameter: str) -> dict[str, Input]:
    """Return inputs in which a step may omit a query parameter."""
    return {
        name: replace(one, required=False)
        if one.binding.get("in") == "query" and one.binding.get("name", name) == parameter
        else one
        for name, one in inputs.items()
    }


def _operation(name: str, value: Any) -> ApiOperation:
    where = f"operations.{name}"
    if not 0 < len(name) <= _OPERATION_NAME_LENGTH_MAX or operation_name(name) != name:
        raise InvalidConfig(f"{where}: a name has at most 200 letters, digits, _, - and .")
    data = checked(value, _OPERATION_FIELDS, f"{where}: ")
    if RECORD in data.get("binding", {}) and "action" in data["binding"]:
        raise InvalidConfig(f"{where}.binding: declare a record type under `records` instead")
    return ApiOperation(
        data.get("summary", ""),
        effect(data.get("effect"), f"{where}.effect"),
        data.get("binding", {}),
        {
            key: Input(**checked(one, _INPUT_FIELDS, f"{where}.inputs.{key}: "))
            for key, one in data.get("inputs", {}).items()
        },
        data.get("output", {}),
        tuple(map(str, data.get("tags", ()))),
    )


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
