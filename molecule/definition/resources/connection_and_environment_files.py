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
from molecule.definition.process import gate_settings
from molecule.definition.resources import unprotected_credentials
from molecule.definition.resources.build_results import Connection, Environment
from molecule.definition.resources.destinations import assumed_network
from molecule.definition.resources.notification_routes import read_routes
from molecule.definition.syntax import misread_numbers, unsupported_features
from molecule.definition.syntax.findings import Findings, did_you_mean
from molecule.definition.syntax.safe_yaml import YamlNode, as_node, load
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.errors import InvalidConfig, UnknownComponent
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.settings.connection_gate_policy import GatePolicy
from molecule.model.settings.limits import Limits

_CONNECTION_FIELDS = (
    "connection",
    "connector",
    "description",
    "options",
    "auth",
    "breaker",
    "rate",
    gate_settings.CONCURRENCY,
)
_ENVIRONMENT_FIELDS = (
    "environment",
    "values",
    "connections",
    "triggers",
    "routes",
    "record_documents",
    "draft_writes",
    "require_replay",
    "strict",
    "sites",
    "key_tables",
)
_SITE_FIELDS = ("values", "connections", "triggers")
_SWITCH = {"on": True, "off": False, "true": True, "false": False}


@dataclass(frozen=True, slots=True)
class ConnectionFile:
    """A parsed connection file, with the settings that all environments share."""

    name: str
    connector: Component
    spec: ConnectorSpec
    file: str
    settings: YamlNode
    gate: GatePolicy


def read_connection(
    content: bytes, findings: Findings, *, stem: str, file: str, registry: Registry, limits: Limits
) -> ConnectionFile | None:
    """Parse the connection file `stem`.yaml. Return None if it is too invalid to use."""
    root = load(content, findings, limits)
    reader = ValueReader(findings, registry.expressions, limits)
    if root is None or not reader.is_map(root, ""):
        return None
    reader.reject_unknown_fields(root, _CONNECTION_FIELDS, "")
    _check_name(root, "connection", stem, reader)
    field_node = root.items.get("connector")
    type_ = reader.text(field_node, "connector") if field_node else None
    if field_node is None:
        reader.report(root, "", "connector is missing", did_you_mean("", registry.connectors))
    if field_node is None or type_ is None:
        return None
    try:
        component = registry.connector(type_)
    except UnknownComponent:
        hint = did_you_mean(type_, registry.connectors)
        reader.report(field_node, "connector", f"unknown connector {type_}", hint)
        return None
    spec = component.spec
    if not isinstance(spec, ConnectorSpec):
        return None
    settings = _shared_settings(root, reader)
    for name in spec.addresses:
        if name in settings.items:
            reader.report(
                settings.items[name],
                f"options.{name}",
                "an address cannot be set in a connection file; move it to "
                f"connections.{stem} in each file in environments/",
            )
    allowed = {name for name in spec.fields if name not in spec.addresses}
    others = {name: at for name, at in settings.keys.items() if name not in spec.addresses}
    reader.reject_unknown_fields(replace(settings, keys=others), allowed, "options")
    gate = gate_settings.read_gate(root, reader, connection=stem)
    return ConnectionFile(stem, component, spec, file, settings, gate)


def resolve_connection(
    connection: ConnectionFile,
    overrides: YamlNode,
    findings: Findings,
    *,
    registry: Registry,
    limits: Limits,
    site: str = "",
) -> Connection | None:
    """Merge a connection file with an environment's `overrides`. Return None on error."""
    where = connection_path(connection.name, site)
    reader = ValueReader(findings, registry.expressions, limits)
    reader.reject_unknown_fields(overrides, connection.spec.fields, where)
    merged = replace(overrides, items=connection.settings.items | overrides.items)
    config = reader.config(merged, connection.spec.fields, where)
    if config is None:
        return None
    try:
        connection.connector.make(config, lambda _: "")
    except InvalidConfig as error:
        findings.add((overrides.line, overrides.column), where, error.message)
        return None
    for name, item in overrides.items.items():
        if unsupported_features.FILL_IN in item.text:
            position = item.line, item.column
            findings.warn(position, f"{where}.{name}", "is not filled in", "set the real value")
    for caution in connection.spec.cautions(config) if connection.spec.cautions else ():
        findings.warn((overrides.line, overrides.column), where, caution)
    resolved = Connection(connection.name, connection.connector, config, connection.gate)
    if problem := "" if findings.is_stored else unprotected_credentials.problem(resolved):
        findings.refuse((overrides.line, overrides.column), where, problem)
    if assumed_network(resolved):
        findings.warn(
            (overrides.line, overrides.column),
            where,
            f"the plug-in connector {connection.connector.type} declares no destinations, so allow "
            "lists and credential bindings check only those of the built-in connector of that name",
            "ask its author to set `network` in its ConnectorSpec",
        )
    return resolved


def connection_path(connection: str, site: str = "") -> str:
    """Return the path of a connection's settings in an environment file."""
    return f"sites.{site}.connections.{connection}" if site else f"connections.{connection}"


def read_environment(
    content: bytes, findings: Findings, *, stem: str, registry: Registry, limits: Limits
) -> tuple[Environment, dict[str, YamlNode]]:
    """Parse the environment file `stem`.yaml.

    Also return the YAML nodes of the sites and of the connections, by their paths in the file.
    """
    root = load(content, findings, limits)
    reader = ValueReader(findings, registry.expressions, limits)
    if root is None or not reader.is_map(root, ""):
        return Environment(stem), {}
    reader.reject_unknown_fields(
        root, _ENVIRONMENT_FIELDS, "", unsupported_features.ENVIRONMENT_FIELDS
    )
    _check_name(root, "environment", stem, reader)
    nodes: dict[str, YamlNode] = {}
    shared = _read_site_fields(root, reader, nodes)
    recording = root.items.get("record_documents")
    if recording is not None and recording.kind == "scalar":
        recorded = {"*": _switch(recording, "record_documents", reader)}
    else:
        recorded = _switches(root, "record_documents", reader)
    routes = read_routes(_optional_map(root, "routes", reader), reader, environment=stem)
    sites = _read_sites(root, reader, nodes)
    declared = root.items.get("key_tables")
    key_tables = (reader.texts(declared, "key_tables") if declared is not None else None) or ()
    writes = root.items.get("draft_writes")
    replay = root.items.get("require_replay")
    strict = root.items.get("strict")
    environment = Environment(
        stem,
        routes=routes,
        record_documents=recorded,
        sites=sites,
        key_tables=key_tables,
        draft_writes=None if writes is None else _switch(writes, "draft_writes", reader),
        require_replay=None if replay is None else _switch(replay, "require_replay", reader),
        strict=None if strict is None else _switch(strict, "strict", reader),
        **shared,
    )
    return environment, nodes


def _read_sites(
    root: YamlNode, reader: ValueReader, nodes: dict[str, YamlNode]
) -> dict[str, dict[str, Any]]:
    sites = {}
    for site, node in _optional_map(root, "sites", reader).items():
        where = f"sites.{site}"
        if site == HUB:
            hint = "move these settings to the top level, which the hub uses"
            reader.report(node, where, "the hub cannot have overrides", hint)
        elif reader.is_map(node, where):
            reader.reject_unknown_fields(node, _SITE_FIELDS, where)
            sections = _read_site_fields(node, reader, nodes, site)
            sites[site] = {name: section for name, section in sections.items() if section}
            nodes[where] = node
    return sites


def _read_site_fields(
    root: YamlNode, reader: ValueReader, nodes: dict[str, YamlNode], site: str = ""
) -> dict[str, Any]:
    """Read the sections that a site can override, and add their connections to `nodes`."""
    prefix = f"sites.{site}." if site else ""
    connections = {}
    for name, item in _optional_map(root, "connections", reader, prefix).items():
        if reader.is_map(item, path := connection_path(name, site)):
            nodes[path], connections[name] = item, item.plain()
    if "values" in root.items:
        misread_numbers.keep_codes(root.items["values"], f"{prefix}values", reader.findings)
    values = _optional_map(root, "values", reader, prefix)
    return {
        "values": {name: item.document_value() for name, item in values.items()},
        "connections": connections,
        "triggers": _switches(root, "triggers", reader, prefix),
    }


def _switches(root: YamlNode, field: str, reader: ValueReader, prefix: str = "") -> dict[str, bool]:
    items = _optional_map(root, field, reader, prefix).items()
    return {name: _switch(item, f"{prefix}{field}.{name}", reader) for name, item in items}


def _switch(node: YamlNode, where: str, reader: ValueReader) -> bool:
    return _SWITCH[reader.choice(node, where, tuple(_SWITCH)) or "off"]


def preserve_literal_strings(
    environment: Environment,
    connection_nodes: Mapping[str, YamlNode],
    files: Mapping[str, ConnectionFile],
) -> Environment:
    """Return the environment with the string maps of its connections exactly as written.

    YAML reads a header value such as `0042` as a number, which would lose its zeros. All other
    values are unchanged, so existing settings still encode to the same bytes.
    """
    sites = {site: dict(overrides) for site, overrides in environment.sites.items()}
    for site, overrides in sites.items():
        if own := overrides.get("connections"):
            overrides["connections"] = _with_literal_strings(own, connection_nodes, files, site)
    connections = _with_literal_strings(environment.connections, connection_nodes, files)
    return replace(environment, connections=connections, sites=sites)


def _with_literal_strings(
    parsed: Mapping[str, Mapping[str, Any]],
    nodes: Mapping[str, YamlNode],
    files: Mapping[str, ConnectionFile],
    site: str = "",
) -> dict[str, Mapping[str, Any]]:
    connections = dict(parsed)
    for name in parsed:
        if (overrides := nodes.get(connection_path(name, site))) is None:
            continue
        fields = files[name].spec.fields if name in files else {}
        for field, node in overrides.items.items():
            declared = fields.get(field)
            is_texts = declared is not None and declared.kind is FieldKind.TEXT_MAP
            if is_texts and node.kind == "map":
                texts = {key: _as_written(item) for key, item in node.items.items()}
                connections[name] = {**connections[name], field: texts}
    return connections


def _as_written(node: YamlNode) -> Any:
    is_same = node.value is None or as_node(node.value).text == node.text
    return node.plain() if is_same else node.text


def _shared_settings(root: YamlNode, reader: ValueReader) -> YamlNode:
    options = root.items.get("options")
    settings = YamlNode("map", root.line, root.column)
    if options is not None and reader.is_map(options, "options"):
        settings.items.update(options.items)
        settings.keys.update(options.keys)
    if "auth" in root.items:
        settings.items["auth"] = root.items["auth"]
        settings.keys["auth"] = root.keys["auth"]
    return settings


def _check_name(root: YamlNode, field: str, stem: str, reader: ValueReader) -> None:
    field_node = root.items.get(field)
    if field_node is None:
        reader.report(root, "", f"{field} is missing", f"add `{field}: {stem}`")
    elif field_node.text != stem:
        reader.report(
            field_node,
            field,
            f"the name {field_node.text} does not match the file name {stem}",
            "rename one to match the other",
        )


def _optional_map(
    root: YamlNode, name: str, reader: ValueReader, prefix: str = ""
) -> dict[str, YamlNode]:
    field_node = root.items.get(name)
    if field_node is None or (field_node.kind == "scalar" and field_node.value is None):
        return {}
    return field_node.items if reader.is_map(field_node, prefix + name) else {}
