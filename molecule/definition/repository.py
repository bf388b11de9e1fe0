"""Parse the connection and environment files of a repository.

`connections/NAME.yaml` holds the settings that are the same everywhere. `environments/NAME.yaml`
holds addresses, values and secret references. A connection's settings are the merge of both, and
neither file ever contains a secret.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from molecule.component.registry import Component, Registry
from molecule.component.spec import ConnectorSpec, FieldKind
from molecule.config import Limits
from molecule.definition import connection_gates, later
from molecule.definition.built import Connection, Environment
from molecule.definition.findings import Findings, did_you_mean
from molecule.definition.reading import Reader
from molecule.definition.routing import read_routes
from molecule.definition.yaml_guard import Node, load
from molecule.model.errors import InvalidConfig, UnknownComponent
from molecule.model.gate import GatePolicy

_CONNECTION_FIELDS = (
    "connection",
    "connector",
    "description",
    "options",
    "auth",
    "breaker",
    "rate",
    "at_once",
)
_ENVIRONMENT_FIELDS = ("environment", "values", "connections", "triggers", "routes")
_SWITCH = {"on": True, "off": False, "true": True, "false": False}


@dataclass(frozen=True, slots=True)
class ConnectionFile:
    """A parsed connection file, with the settings that all environments share."""

    name: str
    connector: Component
    spec: ConnectorSpec
    file: str
    settings: Node
    gate: GatePolicy


def read_connection(
    content: bytes, findings: Findings, *, stem: str, file: str, registry: Registry, limits: Limits
) -> ConnectionFile | None:
    """Parse the connection file `stem`.yaml. Return None if it is too invalid to use."""
    root = load(content, findings, limits)
    reader = Reader(findings, registry.expressions, limits)
    if root is None or not reader.is_map(root, ""):
        return None
    reader.unknown_fields(root, _CONNECTION_FIELDS, "")
    _named(root, "connection", stem, reader)
    found = root.items.get("connector")
    type_ = reader.text(found, "connector") if found else None
    if found is None:
        reader.fault(root, "", "connector is missing", did_you_mean("", registry.connectors))
    if found is None or type_ is None:
        return None
    try:
        component = registry.connector(type_)
    except UnknownComponent:
        hint = did_you_mean(type_, registry.connectors)
        reader.fault(found, "connector", f"unknown connector {type_}", hint)
        return None
    spec = component.spec
    if not isinstance(spec, ConnectorSpec):
        return None
    settings = _settings(root, reader)
    for name in spec.addresses:
        if name in settings.items:
            reader.fault(
                settings.items[name],
                f"options.{name}",
                "an address cannot be set in a connection file; move it to "
                f"connections.{stem} in each file in environments/",
            )
    known = {name for name in spec.fields if name not in spec.addresses}
    others = {name: at for name, at in settings.keys.items() if name not in spec.addresses}
    reader.unknown_fields(replace(settings, keys=others), known, "options")
    gate = connection_gates.read_gate(root, reader, connection=stem)
    return ConnectionFile(stem, component, spec, file, settings, gate)


def connect(
    connection: ConnectionFile,
    own: Node,
    findings: Findings,
    *,
    registry: Registry,
    limits: Limits,
) -> Connection | None:
    """Merge a connection file with an environment's `overrides`. Return None on error."""
    where = f"connections.{connection.name}"
    reader = Reader(findings, registry.expressions, limits)
    reader.unknown_fields(own, connection.spec.fields, where)
    merged = replace(own, items={**connection.settings.items, **own.items})
    config = reader.config(merged, connection.spec.fields, where)
    if config is None:
        return None
    try:
        connection.connector.make(config, lambda _: "")
    except InvalidConfig as error:
        findings.add((own.line, own.column), where, error.message)
        return None
    for told in connection.spec.cautions(config) if connection.spec.cautions else ():
        findings.warn((own.line, own.column), where, told)
    return Connection(connection.name, connection.connector, config, connection.gate)


def read_environment(
    content: bytes, findings: Findings, *, stem: str, registry: Registry, limits: Limits
) -> tuple[Environment, dict[str, Node]]:
    """Parse the environment file `stem`.yaml. Also return the YAML node of each connection."""
    root = load(content, findings, limits)
    reader = Reader(findings, registry.expressions, limits)
    if root is None or not reader.is_map(root, ""):
        return Environment(stem), {}
    reader.unknown_fields(root, _ENVIRONMENT_FIELDS, "", later.ENVIRONMENT_FIELDS)
    _named(root, "environment", stem, reader)
    triggers: dict[str, bool] = {}
    for name, item in _map(root, "triggers", reader).items():
        word = reader.choice(item, f"triggers.{name}", tuple(_SWITCH))
        triggers[name] = _SWITCH.get(word or "off", False)
    connections = {
        name: item
        for name, item in _map(root, "connections", reader).items()
        if reader.is_map(item, f"connections.{name}")
    }
    plain = {name: item.plain() for name, item in connections.items()}
    values = {name: item.plain() for name, item in _map(root, "values", reader).items()}
    routes = read_routes(_map(root, "routes", reader), reader, environment=stem)
    return Environment(stem, values, plain, triggers, routes), connections


def with_texts(
    environment: Environment, placed: Mapping[str, Node], files: Mapping[str, ConnectionFile]
) -> Environment:
    """Return the environment with the string maps of its connections exactly as written.

    YAML reads a header value such as `0042` as a number, which would lose its zeros. All other
    values are unchanged, so existing settings still encode to the same bytes.
    """
    connections = dict(environment.connections)
    for name, own in placed.items():
        fields = files[name].spec.fields if name in files else {}
        for field, node in own.items.items():
            is_texts = field in fields and fields[field].kind is FieldKind.TEXT_MAP
            if is_texts and node.kind == "map":
                texts = {key: _as_written(item) for key, item in node.items.items()}
                connections[name] = {**connections[name], field: texts}
    return replace(environment, connections=connections)


def _as_written(node: Node) -> Any:
    is_same = node.value is None or as_node(node.value).text == node.text
    return node.plain() if is_same else node.text


def _settings(root: Node, reader: Reader) -> Node:
    options = root.items.get("options")
    settings = Node("map", root.line, root.column)
    if options is not None and reader.is_map(options, "options"):
        settings.items.update(options.items)
        settings.keys.update(options.keys)
    if "auth" in root.items:
        settings.items["auth"] = root.items["auth"]
        settings.keys["auth"] = root.keys["auth"]
    return settings


def _named(root: Node, field: str, stem: str, reader: Reader) -> None:
    found = root.items.get(field)
    if found is None:
        reader.fault(root, "", f"{field} is missing", f"add `{field}: {stem}`")
    elif found.text != stem:
        reader.fault(
            found,
            field,
            f"the name {found.text} does not match the file name {stem}",
            "rename one to match the other",
        )


def _map(root: Node, name: str, reader: Reader) -> dict[str, Node]:
    found = root.items.get(name)
    if found is None or (found.kind == "scalar" and found.value is None):
        return {}
    return found.items if reader.is_map(found, name) else {}


def as_node(value: Any) -> Node:
    """Wrap a plain value in a YAML node that has no source position."""
    if isinstance(value, Mapping):
        items = {str(key): as_node(item) for key, item in value.items()}
        return Node("map", 1, 1, items=items, keys=dict.fromkeys(items, (1, 1)))
    if isinstance(value, list | tuple):
        return Node("list", 1, 1, elements=[as_node(item) for item in value])
    if isinstance(value, bool):
        return Node("scalar", 1, 1, value, "true" if value else "false")
    return Node("scalar", 1, 1, value, "" if value is None else str(value))
