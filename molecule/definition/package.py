"""Build process versions into packages, and open packages for execution.

`read` parses a repository without an environment. `build` turns its files into versions, one per
process. `open_package` combines a version with an environment's settings into what a worker runs. A
version's ID is the SHA-256 of its package, so the same sources give the same version regardless of
file order.
"""

import hashlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import PurePosixPath
from typing import Any, Final

import orjson

from molecule.component.contract import Table
from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition import environment_settings as settings_of
from molecule.definition import guards, rates, routed, volatile
from molecule.definition.built import (
    Built,
    BuiltOptions,
    BuiltVersion,
    Connection,
    Environment,
    ProcessDoor,
    ReadRepository,
    RunnableProcess,
)
from molecule.definition.calls import TRIGGER, Processes
from molecule.definition.definition import ProcessDefinition, TriggerNode
from molecule.definition.findings import Findings
from molecule.definition.functions import files_of, read_functions
from molecule.definition.parse import parse_process
from molecule.definition.repository import (
    ConnectionFile,
    as_node,
    connect,
    read_connection,
    read_environment,
    with_texts,
)
from molecule.definition.tables import read_table
from molecule.definition.yaml_guard import Node
from molecule.expression.function import Function
from molecule.model.errors import DamagedData, Finding, InvalidProcess
from molecule.model.gate import GatePolicy
from molecule.model.ids import VersionId

_FORMAT: Final = 1
_LIMITS: Final = Limits()


def build(
    files: Mapping[str, bytes], environment: str, registry: Registry, limits: Limits = _LIMITS
) -> Built:
    """Build every process in `processes/` for an environment, reporting all errors at once.

    `files` maps `/`-separated paths, relative to the repository root, to their contents.
    """
    building = _Building(files, environment, registry, limits)
    settings = building.environment()
    building.shared_files()
    versions = building.versions(settings)
    settings = with_texts(settings, building.placed, building.connection_files)
    found = tuple(building.findings[: limits.findings_max])
    return Built(
        () if found else versions,
        b"" if found else settings_of.encode(settings, building.route_files(settings)),
        found,
        tuple(building.warnings[: limits.findings_max]),
    )


def read(
    files: Mapping[str, bytes], registry: Registry, limits: Limits = _LIMITS
) -> ReadRepository:
    """Parse every process in `processes/` without an environment.

    `files` has the same form as for `build`.
    """
    building = _Building(files, "", registry, limits)
    building.shared_files()
    definitions = building.definitions()
    return ReadRepository(
        {definition.name: definition for definition in definitions},
        {definition.name: building.used(definition) for definition in definitions},
        building.tables,
        tuple(building.findings[: limits.findings_max]),
        tuple(building.warnings[: limits.findings_max]),
    )


def open_package(
    package: bytes, environment_settings: bytes, registry: Registry, limits: Limits = _LIMITS
) -> RunnableProcess:
    """Open a version for execution. Raises `InvalidProcess` if it does not fit the environment."""
    content = contents(package)
    environment = settings_of.decode(environment_settings)
    building = _Building(
        {path: text.encode() for path, text in content["files"].items()},
        environment.name,
        registry,
        limits,
        is_built=True,
    )
    building.shared_files()
    definition = building.process(content["file"])
    connections = building.connect(definition.connections, environment) if definition else {}
    if definition is None or building.findings:
        raise InvalidProcess(tuple(building.findings))
    version = version_of(package)
    return RunnableProcess(
        definition,
        version,
        environment,
        connections,
        {name: building.tables[name] for name in definition.tables},
        ProcessDoor(
            definition.options,
            environment,
            definition.name,
            version,
            limits,
            definition.trigger.component,
        ),
    )


def version_of(package: bytes) -> VersionId:
    """Return a version's ID, which is the SHA-256 of its package."""
    return VersionId(hashlib.sha256(package).hexdigest())


@dataclass(slots=True)
class _Building:
    """Parses a set of repository files in stages and collects their findings. Single use."""

    files: Mapping[str, bytes]
    environment_name: str
    registry: Registry
    limits: Limits
    is_built: bool = False
    """True when opening a built version. Its functions may then keep names that a later release has
    made built-in.
    """
    findings: list[Finding] = field(default_factory=list)
    warnings: list[Finding] = field(default_factory=list)
    connection_files: dict[str, ConnectionFile] = field(default_factory=dict)
    tables: dict[str, Table] = field(default_factory=dict)
    named_connections: dict[str, str] = field(default_factory=dict)
    named_tables: dict[str, str] = field(default_factory=dict)
    functions: dict[str, Function] = field(default_factory=dict)
    named_functions: dict[str, str] = field(default_factory=dict)
    """The file of each function, by name."""
    called_functions: dict[str, set[str]] = field(default_factory=dict)
    """The functions that each process's expressions call, by process file."""
    called: Processes = field(init=False)
    placed: dict[str, Node] = field(default_factory=dict)
    """The YAML node of each connection in the environment file, for error positions. Set only when
    building.
    """

    def __post_init__(self) -> None:
        self.called = Processes(self.files, self.limits)

    def environment(self) -> Environment:
        file = f"environments/{self.environment_name}.yaml"
        collected = self._collector(file)
        found = Environment(self.environment_name)
        if file in self.files:
            found, self.placed = read_environment(
                self.files[file],
                collected,
                stem=self.environment_name,
                registry=self.registry,
                limits=self.limits,
            )
        else:
            collected.add((1, 1), "", "the environment file does not exist", f"create {file}")
        self.findings.extend(collected.in_order())
        return found

    def shared_files(self) -> None:
        """Load the connections, tables and functions that processes share.

        An invalid table or function still counts as defined, so its error is reported only once.
        """
        for stem, file in self._by_name("connections", ".yaml"):
            collected = self._collector(file)
            found = read_connection(
                self.files[file],
                collected,
                stem=stem,
                file=file,
                registry=self.registry,
                limits=self.limits,
            )
            if found is not None:
                self.connection_files[stem] = found
                self.named_connections[stem] = found.connector.type
            self.findings.extend(collected.in_order())
        for stem, file in self._by_name("tables", ".csv"):
            collected = self._collector(file)
            table = read_table(stem, self.files[file], collected)
            if table is not None:
                self.tables[stem] = table
            self.named_tables[stem] = file
            self.findings.extend(collected.in_order())
        self.named_functions = dict(self._by_name("functions", ".jsonata"))
        self.functions, faults = read_functions(
            {name: self.files[file] for name, file in self.named_functions.items()},
            self.registry.expressions,
            {name: self._collector(file) for name, file in self.named_functions.items()},
            keep_names=self.is_built,
        )
        self.findings.extend(faults)

    def versions(self, environment: Environment) -> tuple[BuiltVersion, ...]:
        found: dict[str, BuiltVersion] = {}
        names: set[str] = set()
        checked = set(self._routed(environment))
        self.connect(checked, environment)
        triggers: list[TriggerNode] = []
        for file in self._below("processes", ".yaml"):
            definition = self.process(file)
            if definition is None:
                continue
            if definition.name in names:
                place = Finding(
                    file,
                    1,
                    1,
                    "process",
                    f"the process {definition.name} is also defined in another file",
                )
                self.findings.append(place)
                continue
            names.add(definition.name)
            triggers.append(definition.trigger)
            fresh = [name for name in definition.connections if name not in checked]
            self.connect(fresh, environment)
            checked.update(fresh)
            routed.check_names(definition, environment, self.findings)
            # A called process is part of its callers and has no version of its own.
            if definition.trigger.type != TRIGGER:
                found[definition.name] = self._version(file, definition, environment)
        if not found and not self.findings:
            what = "there are only called processes" if names else "there are no process files"
            self.findings.append(
                Finding("processes", 1, 1, "", f"nothing to deploy: {what} in this folder")
            )
        self._check_hearings(triggers, found)
        for name in environment.triggers:
            if name not in found and not self.findings:
                what = f"unknown process {name}"
                file = f"environments/{self.environment_name}.yaml"
                self.findings.append(Finding(file, 1, 1, f"triggers.{name}", what))
        return tuple(found[name] for name in sorted(found))

    def _check_hearings(
        self, triggers: Iterable[TriggerNode], found: Mapping[str, BuiltVersion]
    ) -> None:
        """Warn about triggers that subscribe to a process that this repository does not deploy."""
        for one in triggers:
            if one.hearing is not None and one.hearing.process not in found:
                what = (
                    f"this repository has no process {one.hearing.process} that runs its own "
                    "executions, so the trigger fires only if it is deployed from elsewhere"
                )
                at = one.place
                self.warnings.append(Finding(at.file, at.line, at.column, "trigger.process", what))

    def definitions(self) -> list[ProcessDefinition]:
        """Return all valid processes, including called ones."""
        found = [self.process(file) for file in self._below("processes", ".yaml")]
        return [definition for definition in found if definition is not None]

    def process(self, file: str) -> ProcessDefinition | None:
        engine = self.registry.expressions.also(self.functions.values())
        self.called_functions[file] = engine.called
        parsed = parse_process(
            self.files[file],
            file,
            replace(self.registry, expressions=engine),
            self.limits,
            connections=self.named_connections,
            tables=self.named_tables,
            processes=self.called,
        )
        self.findings.extend(parsed.findings)
        self.warnings.extend(parsed.warnings)
        return parsed.definition

    def connect(self, names: Iterable[str], environment: Environment) -> dict[str, Connection]:
        """Return the named connections, combined with their settings from the environment."""
        collected = self._collector(f"environments/{environment.name}.yaml")
        found: dict[str, Connection] = {}
        for name in names:
            if (written := self.connection_files.get(name)) is None:
                continue
            made = connect(
                written,
                self.placed.get(name) or as_node(environment.connections.get(name, {})),
                collected,
                registry=self.registry,
                limits=self.limits,
            )
            if made is not None:
                found[name] = made
        self.findings.extend(collected.in_order())
        self.warnings.extend(collected.warnings_in_order())
        return found

    def route_files(self, environment: Environment) -> dict[str, str]:
        """Return the files of the connections that notification routes use."""
        names = self._routed(environment)
        found = (self.connection_files[name].file for name in names)
        return {file: self.files[file].decode("utf-8-sig") for file in found}

    def _routed(self, environment: Environment) -> tuple[str, ...]:
        return routed.check_connections(environment, self.connection_files, self.findings)

    def used(self, definition: ProcessDefinition) -> tuple[str, ...]:
        """Return the files that a version of this process contains."""
        files = self.connection_files
        return (
            *(definition.file, *definition.calls),
            *(files[name].file for name in definition.connections if name in files),
            *(self.named_tables[name] for name in definition.tables),
            *files_of(self.called_functions[definition.file], self.named_functions),
        )

    def _version(
        self, file: str, definition: ProcessDefinition, environment: Environment
    ) -> BuiltVersion:
        package = orjson.dumps(
            {
                "format": _FORMAT,
                "process": definition.name,
                "file": file,
                "files": {
                    # Invalid UTF-8 has already been reported, so this package is discarded.
                    path: self.files[path].decode("utf-8-sig", "replace")
                    for path in self.used(definition)
                },
            },
            option=orjson.OPT_SORT_KEYS,
        )
        if len(package) > self.limits.package_bytes_max:
            bound = self.limits.package_bytes_max
            self.findings.append(
                Finding(
                    file,
                    1,
                    1,
                    "",
                    f"the process and the files it uses exceed the limit of {bound} bytes "
                    "(package_bytes_max)",
                )
            )
        trigger = definition.trigger
        switched_on = environment.triggers.get(definition.name, False)
        volatile.check_gates(definition, self._gates(definition), self.findings)
        rates.check(definition, self._gates(definition), self.findings)
        guards.check(definition, self._gates(definition), self.findings)
        return BuiltVersion(
            definition.name,
            version_of(package),
            BuiltOptions.of(definition, self._gates(definition)),
            package,
            trigger_on=switched_on and (trigger.consumes or trigger.listening is not None),
            components=definition.types_used(),
        )

    def _gates(self, definition: ProcessDefinition) -> tuple[GatePolicy, ...]:
        files = self.connection_files
        own = tuple(files[name].gate for name in definition.connections if name in files)
        return own + guards.gates(definition)

    def _by_name(self, folder: str, suffix: str) -> list[tuple[str, str]]:
        """Return `(name, file)` for all files under a folder, reporting duplicate names."""
        files: dict[str, str] = {}
        for file in self._below(folder, suffix):
            name = PurePosixPath(file).stem
            if name in files:
                what = f"the name {name} is already used by {files[name]}"
                self.findings.append(Finding(file, 1, 1, "", what, "rename one of the files"))
            files.setdefault(name, file)
        return list(files.items())

    def _below(self, folder: str, suffix: str) -> list[str]:
        return sorted(
            path for path in self.files if path.startswith(f"{folder}/") and path.endswith(suffix)
        )

    def _collector(self, file: str) -> Findings:
        return Findings(file, bound=self.limits.findings_max)


def contents(package: bytes) -> dict[str, Any]:
    """Decode a package into `process`, its `file`, and all source `files` by path.

    Raises `DamagedData` if the bytes are not a package.
    """
    try:
        content = orjson.loads(package)
        if content["format"] == _FORMAT and isinstance(content["files"], dict):
            return dict(content)
    except (orjson.JSONDecodeError, KeyError, TypeError):
        pass
    raise DamagedData("the process package is corrupt or in an unknown format")
