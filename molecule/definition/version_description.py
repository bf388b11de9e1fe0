"""Describe a version's files and effects, for comparing and reviewing versions.

The description comes from the sources; nothing is run. This module also checks a version against an
environment's settings, listing what is missing instead of raising an error.
"""

import hashlib
import re
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass, field
from typing import Any, Final

import orjson

from molecule.component.http.listener_protocols import ProcessBodies
from molecule.component.purposes import Store
from molecule.component.registry import Registry
from molecule.component.spec import ConnectorSpec, FieldKind
from molecule.config import Limits
from molecule.definition import package as packages
from molecule.definition.analysis.record_safety import guarantees, key_names, shared_keys
from molecule.definition.imported import packaging
from molecule.definition.process import accepted_warnings
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.resources import (
    process_systems,
    route_checks,
    shared_tables,
    unprotected_credentials,
)
from molecule.definition.resources.build_results import Connection, ParsedRepository
from molecule.definition.syntax.findings import Findings, Refusal
from molecule.definition.syntax.safe_yaml import YamlNode, load
from molecule.expression.tokenizer import tokenize
from molecule.model.codec import lossless_json
from molecule.model.effect import Effect
from molecule.model.errors import Finding, InvalidProcess
from molecule.model.naming.ids import ProcessName
from molecule.model.runtime.versions.guarantee_lines import GuaranteeLine
from molecule.model.runtime.versions.process_systems import ProcessSystems

_VALUE: Final = re.compile(r"\$environment\.values\.(?:`([^`]+)`|([A-Za-z_]\w*))")
_DOCUMENTATION_FIELDS: Final = frozenset({"description", "label", "owner"})
_DEFINITION_KEYS: Final = frozenset({"steps", "type"})
"""Keys that identify a map as a process or a step, as opposed to user data."""


@dataclass(frozen=True, slots=True)
class EffectStep:
    """A step with an external effect. `digest` is a hash of the step's whole definition."""

    step: str
    type: str
    effect: str
    connection: str
    digest: str


@dataclass(frozen=True, slots=True)
class Description:
    """A summary of one version.

    `effects` are in file order. `values` are the names of the environment values that it reads.
    """

    process: ProcessName
    files: Mapping[str, str]
    effects: tuple[EffectStep, ...] = ()
    values: tuple[str, ...] = ()
    trigger: str = ""
    """The type of the process's trigger."""
    dispatches: tuple[str, ...] = ()
    """The processes that its `dispatch` steps name. Computed names are not detected."""
    steps_by_connection: Mapping[str, list[str]] = field(default_factory=dict)
    """The paths of the steps that use each connection. The trigger is listed as `trigger`."""
    site_senders: tuple[str, ...] = ()
    """The senders that its `site` trigger accepts."""
    tool: str = ""
    """The description and schema of its `mcp` trigger, as JSON."""
    schemas: tuple[Mapping[str, str], ...] = field(default=(), kw_only=True)
    """The `schema`, `version` and `kind` of each named schema that it contains."""
    watches_files: bool = field(default=False, kw_only=True)
    routes: tuple[str, ...] = field(default=(), kw_only=True)
    """The notification routes that it names."""
    batching: str = field(default="", kw_only=True)
    """Whether its message trigger batches, and the reason if it does not."""
    guarantees: tuple[GuaranteeLine, ...] = field(default=(), kw_only=True)
    openapi: str = ""
    """The OpenAPI description of its `http.listen` trigger, as JSON."""


@dataclass(frozen=True, slots=True)
class Target:
    """A connection and its address in one environment."""

    connection: str
    connector: str
    address: str


@dataclass(frozen=True, slots=True)
class Fit:
    """The result of checking a version against an environment.

    If there are `findings`, no execution of the version can start there.
    """

    targets: tuple[Target, ...] = ()
    credentials: tuple[str, ...] = ()
    """References to the secrets that the version's connections need."""
    values_missing: tuple[str, ...] = ()
    findings: tuple[Finding, ...] = ()
    credentials_by_connection: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    systems: ProcessSystems = field(default_factory=ProcessSystems)
    hold: str = ""
    """Why the version must not run there, or "" if it may."""
    refusals: tuple[str, ...] = ()
    """Why a new deployment there is refused, although a stored one runs."""


def of_repository(
    read: ParsedRepository, files: Mapping[str, bytes], process: ProcessName, limits: Limits
) -> Description:
    """Describe the version that would be built for one process of a parsed repository.

    The repository, `read`, must define `process`.
    """
    types = read.definitions[process].types_used()
    sources = packaging.texts(files, sorted(read.files[process]), types)
    return _describe(read.definitions[process], sources, limits)


def of_package(
    package: bytes, registry: Registry, limits: Limits, *, with_openapi: bool = False
) -> Description:
    """Describe a stored version. If this release cannot parse it, only its files are listed."""
    content = packages.contents(package)
    name, sources = ProcessName(content["process"]), dict(sorted(content["files"].items()))
    read = packages.read(_encode_files(sources), registry, limits, is_stored=True)
    definition = read.definitions.get(name)
    if definition is None:
        return Description(name, sources)
    return _describe(definition, sources, limits, with_openapi=with_openapi)


def coded_warnings(package: bytes, registry: Registry, limits: Limits) -> dict[str, Any]:
    """Describe a version's refusals and coded `warnings`, and what its `steps` accept.

    The steps are keyed by path, and the empty path stands for the whole process. `table_writes` and
    `key_names` are compared with other processes.
    """
    content = packages.contents(package)
    files = _encode_files(content["files"])
    parsed = packages.read(files, registry, limits, is_stored=True).by_file

    def at(step: str, file: str, line: int, column: int) -> dict[str, Any]:
        codes = (
            accepted_warnings.codes_at(parsed[file].root, line, column) if file in parsed else ()
        )
        return {"id": step, "place": (file, line, column), "accepted": sorted(codes)}

    main = parsed.get(content["file"])
    steps = {
        step.path: at(step.id, step.place.file, step.place.line, step.place.column)
        for step in (main.definition.declared_steps() if main else ())
    }
    warnings = {
        warning: accepted_warnings.step_of(
            warning, process.definition, parsed.get(warning.file, process).root
        )
        for process in parsed.values()
        for warning in process.warnings
        if warning.code or isinstance(warning, Refusal)
    }
    return {
        "warnings": [{"finding": asdict(each), "step": step} for each, step in warnings.items()],
        "steps": steps | {"": at("", content["file"], 1, 1)},
        "writes": list(_writes(main.definition)) if main else [],
        "key_names": list(map(tuple, key_names.of_process(main.definition))) if main else [],
        "key_uses": list(map(tuple, shared_keys.of_process(main.definition))) if main else [],
        "table_writes": [
            tuple(write)
            for write in (shared_tables.of_process(main.definition, main.root) if main else ())
        ],
    }


def refusals(
    package: bytes, registry: Registry, limits: Limits, settings: bytes = b""
) -> list[str]:
    """List the errors for which a new deployment of a stored version's files would be refused.

    With an environment's `settings`, those of the version's connections are included.
    """
    files = _encode_files(packages.contents(package)["files"])
    read = packages.read(files, registry, limits)
    unprotected = in_environment(package, settings, registry, limits).refusals if settings else ()
    return [*map(str, (*read.findings, *read.refusals())), *unprotected]


def _writes(definition: ProcessDefinition) -> Iterator[dict[str, Any]]:
    """Yield each step with an effect and its key, which a deployment compares."""
    for step in definition.declared_steps():
        if (own := step.once_per) is not None:
            yield {
                "step": step.path,
                "name": own.name,
                "key": own.key.source.strip(),
                "tokens": " ".join(token.text for token in tokenize(own.key.source)),
                "keep_ms": own.keep_ms,
            }
        elif step.effect_key is not None and shared_keys.is_remembered(step):
            source = step.effect_key.source.strip()
            tokens = " ".join(token.text for token in tokenize(source))
            yield {"step": step.path, "effect_key": source, "effect_tokens": tokens}
        elif step.effect is not Effect.PURE:
            yield {"step": step.path}


def in_environment(package: bytes, settings: bytes, registry: Registry, limits: Limits) -> Fit:
    """Report which of an environment's settings the version uses and which are missing."""
    try:
        opened = packages.open_package(package, settings, registry, limits)
    except InvalidProcess as error:
        return Fit(findings=error.findings)
    sources = packages.contents(package)["files"]
    defined_values = opened.environment.values
    connections = opened.connections.values()
    needed = (name for connection in connections for name in connection.credentials)
    roots = dict(_roots(sources, limits))
    values = _environment_values(roots)
    triggers = {path: one.items["trigger"] for path, one in roots.items() if "trigger" in one.items}
    return Fit(
        tuple(
            Target(connection.name, connection.connector.type, _address(connection))
            for connection in connections
        ),
        tuple(dict.fromkeys(needed)),
        tuple(name for name in values if name not in defined_values),
        credentials_by_connection={each.name: tuple(each.credentials) for each in connections},
        systems=process_systems.describe(
            opened.definition,
            opened.connections,
            values=values,
            trigger_values=_environment_values(triggers),
        ),
        hold=opened.hold,
        refusals=tuple(
            f"environments/{opened.environment.name}.yaml: connections.{name}: {problem}"
            for name, problem in (
                *((each.name, unprotected_credentials.problem(each)) for each in connections),
                *unprotected_credentials.of_steps(opened.definition, opened.connections),
            )
            if problem
        ),
    )


def _describe(
    definition: ProcessDefinition,
    sources: Mapping[str, str],
    limits: Limits,
    *,
    with_openapi: bool = False,
) -> Description:
    roots = dict(_roots(sources, limits))
    nodes_by_position = {
        (path, node.line, node.column): node
        for path, root in roots.items()
        for node in _walk_nodes(root)
        if node.kind == "map"
    }
    effects = []
    for step in definition.all_steps():
        if step.effect is Effect.PURE:
            continue
        node = nodes_by_position[step.place.file, step.place.line, step.place.column]
        text = orjson.dumps(node.plain(), option=orjson.OPT_SORT_KEYS)
        digest = hashlib.sha256(text).hexdigest()
        effects.append(
            EffectStep(step.path, step.type, step.effect.value, step.connection or "", digest)
        )
    declared = definition.trigger.capabilities
    return Description(
        definition.name,
        sources,
        tuple(effects),
        _environment_values(roots),
        definition.trigger.type,
        _dispatches(definition),
        _steps_by_connection(definition),
        definition.trigger.config.texts("from") if declared.receives_from_sites else (),
        lossless_json.dumps(definition.trigger.component.tool).decode()
        if declared.serves_tool
        else "",
        schemas=tuple(
            {"schema": one.name, "version": one.version, "kind": one.kind}
            for one in definition.schemas
        ),
        watches_files=declared.handles_files,
        routes=tuple(name for _, name, _, _ in route_checks.references_of(definition)),
        openapi=_openapi(definition) if with_openapi and declared.serves_api else "",
        batching=definition.batching.explanation,
        guarantees=guarantees.describe(definition),
    )


def _openapi(definition: ProcessDefinition) -> str:
    responds = (step.component for step in definition.all_steps() if step.capabilities.responds)
    first = next((step for step in definition.all_steps() if not _ignores_body(step)), None)
    format_ = None
    if (
        first
        and first.follows_conventions
        and first.spec.streams
        and "format" in first.config
        and not (first.when or first.config.texts("from"))
    ):
        format_ = first.config.optional_text("format")
    bodies = ProcessBodies(
        tuple((each.fixed_status, each.fixed_media_type) for each in responds), format_ or ""
    )
    described = definition.trigger.component.openapi(
        definition.name, definition.description, bodies
    )
    return lossless_json.dumps(described).decode()


def _ignores_body(step: StepNode) -> bool:
    declared = step.capabilities
    return (
        bool(step.spec.catch_path)
        or declared.only_logs
        or declared.writes_store is Store.PROPERTIES
    )


def _steps_by_connection(definition: ProcessDefinition) -> dict[str, list[str]]:
    steps = {definition.trigger.connection: ["trigger"]} if definition.trigger.connection else {}
    steps |= {name: ["trigger"] for name in definition.trigger.more_connections}
    for step in definition.all_steps():
        for connection in step.connections:
            steps.setdefault(connection, []).append(step.path)
    return steps


def _dispatches(definition: ProcessDefinition) -> tuple[str, ...]:
    steps = (step for step in definition.all_steps() if step.capabilities.starts_process)
    targets = (step.config.template("process") for step in steps)
    return tuple(sorted({str(target.shape) for target in targets if target.fixed}))


def _environment_values(roots: Mapping[str, YamlNode]) -> tuple[str, ...]:
    """Return the environment values that expressions name. Computed names are not detected."""
    names = (
        quoted or name
        for root in roots.values()
        for node in _walk_nodes(root)
        for quoted, name in _VALUE.findall(node.text)
    )
    return tuple(sorted(set(names)))


def _roots(sources: Mapping[str, str], limits: Limits) -> Iterator[tuple[str, YamlNode]]:
    for path, text in sources.items():
        if path.startswith("processes/"):
            root = load(text.encode(), Findings(path, limit=1), limits)
            if root is not None:
                yield path, root


def _walk_nodes(root: YamlNode) -> Iterator[YamlNode]:
    stack = [root]
    while stack:
        node = stack.pop()
        yield node
        stack += node.elements
        # User data may have fields with these names too, so skip them only in definitions.
        is_definition = bool(node.items.keys() & _DEFINITION_KEYS)
        left_out = _DOCUMENTATION_FIELDS if is_definition else frozenset()
        stack += [item for key, item in node.items.items() if key not in left_out]


def _address(connection: Connection) -> str:
    """Return the connection's address, which is never a secret or a reference to one."""
    spec = connection.connector.spec
    if not isinstance(spec, ConnectorSpec):
        return ""
    addresses = (
        ",".join(connection.config.texts(name))
        if spec.fields[name].kind is FieldKind.TEXTS
        else connection.config.text(name)
        for name in spec.addresses
        if spec.fields[name].kind is not FieldKind.CREDENTIAL and connection.config.has(name)
    )
    return next(addresses, "")


def _encode_files(sources: Mapping[str, str]) -> dict[str, bytes]:
    return {path: text.encode() for path, text in sources.items()}
