"""Describe a version's files and effects, for comparing and reviewing versions.

The description comes from the sources; nothing is run. This module also checks a version against an
environment's settings, listing what is missing instead of raising an error.
"""

import hashlib
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final

import orjson

from molecule.component.registry import Registry
from molecule.component.spec import ConnectorSpec, FieldKind
from molecule.config import Limits
from molecule.definition import package as packages
from molecule.definition.built import Connection, ReadRepository
from molecule.definition.definition import ProcessDefinition
from molecule.definition.findings import Findings
from molecule.definition.yaml_guard import Node, load
from molecule.model.effect import Effect
from molecule.model.errors import Finding, InvalidProcess
from molecule.model.ids import ProcessName

_VALUE: Final = re.compile(r"\$environment\.values\.(?:`([^`]+)`|([A-Za-z_]\w*))")
_FOR_PEOPLE: Final = frozenset({"description", "label", "owner"})
_DESIGNED: Final = frozenset({"steps", "type"})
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


def of_repository(
    read: ReadRepository, files: Mapping[str, bytes], process: ProcessName, limits: Limits
) -> Description:
    """Describe the version that `process`, which must be defined in `read`, would build to."""
    held = {path: files[path].decode("utf-8-sig") for path in sorted(read.files[process])}
    return _described(read.definitions[process], held, limits)


def of_package(package: bytes, registry: Registry, limits: Limits) -> Description:
    """Describe a stored version. If this release cannot parse it, only its files are listed."""
    content = packages.contents(package)
    name, held = ProcessName(content["process"]), dict(sorted(content["files"].items()))
    read = packages.read(_encoded(held), registry, limits)
    definition = read.definitions.get(name)
    return _described(definition, held, limits) if definition else Description(name, held)


def in_environment(package: bytes, settings: bytes, registry: Registry, limits: Limits) -> Fit:
    """Report which of an environment's settings the version uses and which are missing."""
    try:
        opened = packages.open_package(package, settings, registry, limits)
    except InvalidProcess as refused:
        return Fit(findings=refused.findings)
    held = packages.contents(package)["files"]
    known = opened.environment.values
    connections = opened.connections.values()
    needed = (name for one in connections for name in one.credentials)
    return Fit(
        tuple(Target(one.name, one.connector.type, _address(one)) for one in connections),
        tuple(dict.fromkeys(needed)),
        tuple(name for name in _values(dict(_roots(held, limits))) if name not in known),
    )


def _described(
    definition: ProcessDefinition, held: Mapping[str, str], limits: Limits
) -> Description:
    roots = dict(_roots(held, limits))
    written = {
        (path, node.line, node.column): node
        for path, root in roots.items()
        for node in _all(root)
        if node.kind == "map"
    }
    effects = []
    for step in definition.all_steps():
        if step.effect is Effect.PURE:
            continue
        node = written[step.place.file, step.place.line, step.place.column]
        text = orjson.dumps(node.plain(), option=orjson.OPT_SORT_KEYS)
        digest = hashlib.sha256(text).hexdigest()
        effects.append(
            EffectStep(step.path, step.type, step.effect.value, step.connection or "", digest)
        )
    trigger = definition.trigger.type
    return Description(definition.name, held, tuple(effects), _values(roots), trigger)


def _values(roots: Mapping[str, Node]) -> tuple[str, ...]:
    """Return the environment values that expressions name. Computed names are not detected."""
    found = (
        quoted or name
        for root in roots.values()
        for node in _all(root)
        for quoted, name in _VALUE.findall(node.text)
    )
    return tuple(sorted(set(found)))


def _roots(held: Mapping[str, str], limits: Limits) -> Iterator[tuple[str, Node]]:
    for path, text in held.items():
        if path.startswith("processes/"):
            root = load(text.encode(), Findings(path, bound=1), limits)
            if root is not None:
                yield path, root


def _all(root: Node) -> Iterator[Node]:
    waiting = [root]
    while waiting:
        node = waiting.pop()
        yield node
        waiting += node.elements
        # User data may have fields with these names too, so skip them only in definitions.
        is_designed = bool(node.items.keys() & _DESIGNED)
        left_out = _FOR_PEOPLE if is_designed else frozenset()
        waiting += [item for key, item in node.items.items() if key not in left_out]


def _address(connection: Connection) -> str:
    """Return the connection's address, which is never a secret or a reference to one."""
    spec = connection.connector.spec
    if not isinstance(spec, ConnectorSpec):
        return ""
    told = (
        connection.config.text(name)
        for name in spec.addresses
        if spec.fields[name].kind is not FieldKind.CREDENTIAL and connection.config.has(name)
    )
    return next(told, "")


def _encoded(held: Mapping[str, str]) -> dict[str, bytes]:
    return {path: text.encode() for path, text in held.items()}
