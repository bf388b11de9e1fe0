"""Build process versions into packages, and open packages for execution.

`read` parses a repository without an environment. `build` turns its files into versions, one per
process. `open_package` combines a version with an environment's settings into what a worker runs. A
version's ID is the SHA-256 of its package, so the same sources give the same version regardless of
file order.
"""

import hashlib
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from pathlib import PurePosixPath
from typing import Any, Final

import orjson

from molecule.component.contract import Table
from molecule.component.registry import Registry
from molecule.definition.analysis.record_safety import (
    guarantees,
    key_names,
    resent_requests,
    shared_keys,
)
from molecule.definition.imported import packaging
from molecule.definition.imported.components import ImportedConnectors
from molecule.definition.process import accepted_warnings, guard_steps
from molecule.definition.process.checks import (
    rate_limit_checks,
    volatile_checks,
)
from molecule.definition.process.default_order import default_order
from molecule.definition.process.model import ProcessDefinition
from molecule.definition.process.parser import parse_process
from molecule.definition.process.subprocess_calls import ProcessIndex
from molecule.definition.resources import (
    connection_fit,
    forwarded_rows,
    key_tables,
    route_checks,
    shared_tables,
    unprotected_credentials,
)
from molecule.definition.resources import environment_codec as settings_of
from molecule.definition.resources.build_records import BuildInputs, BuildRecord, Increment
from molecule.definition.resources.build_results import (
    BuildResult,
    BuiltOptions,
    BuiltVersion,
    Connection,
    Environment,
    ParsedProcess,
    ParsedRepository,
    ProcessStamper,
    RunnableProcess,
)
from molecule.definition.resources.connection_and_environment_files import (
    ConnectionFile,
    connection_path,
    preserve_literal_strings,
    read_connection,
    read_environment,
    resolve_connection,
)
from molecule.definition.resources.lookup_tables import read_table
from molecule.definition.resources.process_settings import ProcessSettings, connections_in
from molecule.definition.resources.user_functions import by_precedence, files_of, read_functions
from molecule.definition.syntax import ignored_files
from molecule.definition.syntax.findings import Findings, Refusal, did_you_mean
from molecule.definition.syntax.safe_yaml import YamlNode, as_node
from molecule.expression.custom_function import Function
from molecule.expression.engine import NO_GUARDS, Guards
from molecule.expression.script_function import JAVASCRIPT
from molecule.expression.table_function import TableFunction
from molecule.formats import records_function
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.xml.schema import XmlSchema
from molecule.formats.xml.stylesheet import Stylesheet
from molecule.migrations import process_packages
from molecule.model.errors import DamagedData, Finding, InvalidConfig, InvalidInput, InvalidProcess
from molecule.model.naming.ids import VersionId
from molecule.model.settings.connection_gate_policy import GatePolicy
from molecule.model.settings.limits import Limits

_FORMAT: Final = 1
_LIMITS: Final = Limits()


@dataclass(frozen=True, slots=True)
class Deployed:
    """An environment's stored settings, and deployed files that other files may refer to."""

    environment: str
    settings: bytes
    """Empty if the environment does not exist yet."""
    files: Mapping[str, bytes]
    grants: bytes = b""
    """The encoded grants to which a draft is held. Empty for an administrator's."""


def build(
    files: Mapping[str, bytes],
    environment: str,
    registry: Registry,
    limits: Limits = _LIMITS,
    deployed: Deployed | None = None,
    *,
    parsed: Mapping[str, ParsedProcess] | None = None,
    increment: Increment | None = None,
    is_stored: bool = False,
) -> BuildResult:
    """Build every process in `processes/` for an environment, reporting all errors at once.

    `files` maps `/`-separated paths, relative to the repository root, to their contents.

    With `deployed`, the files are laid over an environment. Only their own processes are built, and
    their environment file, which is then optional, adds to the stored settings.

    The processes in `parsed`, from a `read` of the same files, are not checked again. With
    `increment`, the result omits the versions of unchanged processes. With `is_stored`, the
    files are those of stored versions, so admission errors are ignored.
    """
    builder = _Builder(files, environment, registry, limits, deployed=deployed, is_stored=is_stored)
    builder.parsed.update(parsed or {})
    settings = builder.environment()
    builder.load_shared_files()
    versions = builder.versions(settings, increment or Increment({}, len(files)))
    settings = preserve_literal_strings(
        settings, builder.connection_nodes, builder.connection_files
    )
    findings = tuple(builder.findings[: limits.findings_max])
    return BuildResult(
        () if findings else versions,
        b"" if findings else settings_of.encode(settings, builder.route_files(settings)),
        findings,
        tuple(builder.warnings[: limits.findings_max]),
        is_strict=bool(settings.strict),
    )


def read(
    files: Mapping[str, bytes],
    registry: Registry,
    limits: Limits = _LIMITS,
    deployed: Deployed | None = None,
    *,
    is_stored: bool = False,
) -> ParsedRepository:
    """Parse every process in `processes/` without an environment.

    The arguments are the same as for `build`.
    """
    builder = _Builder(files, "", registry, limits, deployed=deployed, is_stored=is_stored)
    builder.load_shared_files()
    definitions = builder.definitions()
    return ParsedRepository(
        {definition.name: definition for definition in definitions},
        {definition.name: builder.files_used(definition) for definition in definitions},
        builder.tables,
        tuple(builder.findings[: limits.findings_max]),
        tuple(builder.warnings[: limits.findings_max]),
        builder.parsed,
        {name: file.connector for name, file in builder.connection_files.items()},
    )


def read_settings(
    files: Mapping[str, bytes], deployed: Deployed, registry: Registry, limits: Limits
) -> Environment:
    """Return the settings that `build` would use, ignoring errors in the environment file."""
    return _Builder(files, deployed.environment, registry, limits, deployed=deployed).environment()


def read_connections(
    files: Mapping[str, bytes], registry: Registry, limits: Limits
) -> dict[str, ConnectionFile]:
    """Return the valid connection files among these files, by name."""
    folders = ("connections/", "connectors/")
    own = {path: text for path, text in files.items() if path.startswith(folders)}
    builder = _Builder(own, "", registry, limits, is_built=True)
    builder.load_shared_files()
    return builder.connection_files


def read_draft_connection(
    name: str, files: Mapping[str, bytes], deployed: Deployed, registry: Registry, limits: Limits
) -> Connection:
    """Return a connection as this cluster would open it if the files were deployed.

    Errors in unrelated files are ignored. Raises `InvalidInput`.
    """
    folders = ("connections/", "connectors/", "environments/")
    own, stored = (
        {path: content for path, content in each.items() if path.startswith(folders)}
        for each in (files, deployed.files)
    )
    deployed = replace(deployed, files=stored)
    builder = _Builder(own, deployed.environment, registry, limits, deployed=deployed)
    environment = replace(builder.environment(), sites={})
    errors = list(builder.findings)
    builder.load_shared_files()
    errors += (each for each in builder.findings if PurePosixPath(each.file).stem == name)
    builder.findings.clear()
    connection = builder.connect([name], environment).get(name)
    if errors := errors + builder.findings:
        problems = "; ".join(f"{each.where}: {each.what}".removeprefix(": ") for each in errors)
        raise InvalidInput(f"the connection {name} is not ready in {environment.name}: {problems}")
    if connection is None:
        hint = did_you_mean(name, builder.connection_files)
        raise InvalidInput(f"there is no connection {name} ({hint})")
    return connection


def open_package(
    package: bytes,
    environment_settings: bytes | ProcessSettings,
    registry: Registry,
    limits: Limits = _LIMITS,
) -> RunnableProcess:
    """Open a version for execution. Raises `InvalidProcess` if it does not fit the environment."""
    content = contents(package)
    if isinstance(environment_settings, ProcessSettings):
        names = connections_in(content["files"])
        environment = environment_settings.of_process(content["process"], names)
    else:
        environment = settings_of.decode(environment_settings)
    builder = _Builder(
        {path: text.encode() for path, text in content["files"].items()},
        environment.name,
        registry,
        limits,
        is_built=True,
        is_stored=True,
        guards=process_packages.guards(package, content),
    )
    builder.load_shared_files()
    definition = builder.process(content["file"])
    connections = builder.connect(definition.connections, environment) if definition else {}
    if definition is None or builder.findings:
        raise InvalidProcess(tuple(builder.findings))
    version = version_of(package)
    return RunnableProcess(
        definition,
        version,
        environment,
        connections,
        {name: builder.tables[name] for name in definition.tables},
        ProcessStamper(
            definition.options,
            environment,
            definition.name,
            version,
            limits,
            definition.trigger.component,
            default_order=default_order(definition),
            may_reorder=definition.batching.may_reorder,
            sharing=definition.batching.sharing,
            key_kept_ms=resent_requests.key_kept_ms(definition, limits),
            reruns_at_once=resent_requests.reruns_at_once(definition),
            ignores_body=resent_requests.ignores_body(definition),
        ),
        hold=process_packages.hold(content, _urls(connections)),
    )


def _urls(connections: Mapping[str, Connection]) -> dict[str, str]:
    with_url = {name: one.config for name, one in connections.items() if one.config.has("url")}
    return {name: str(config.anything("url")) for name, config in with_url.items()}


@dataclass(slots=True)
class _Builder:
    """Parses a set of repository files in stages and collects their findings. Single use."""

    files: Mapping[str, bytes]
    environment_name: str
    registry: Registry
    limits: Limits
    is_built: bool = False
    """True when opening an already built version. Its user-defined functions may then have names
    that a later release gave to built-in functions.
    """
    deployed: Deployed | None = None
    is_stored: bool = False
    """True if the files are those of stored versions, so that admission errors are ignored."""
    guards: Guards = NO_GUARDS
    process_files: list[str] = field(init=False)
    """The processes to parse. Deployed ones are parsed only as part of a caller."""
    findings: list[Finding] = field(default_factory=list)
    warnings: list[Finding] = field(default_factory=list)
    connection_files: dict[str, ConnectionFile] = field(default_factory=dict)
    tables: dict[str, Table] = field(default_factory=dict)
    named_connections: dict[str, str] = field(default_factory=dict)
    named_tables: dict[str, str] = field(default_factory=dict)
    functions: dict[str, Function] = field(default_factory=dict)
    named_functions: dict[str, str] = field(default_factory=dict)
    """The file of each function, by name."""
    parsed: dict[str, ParsedProcess] = field(default_factory=dict)
    """The valid processes, by file."""
    process_index: ProcessIndex = field(init=False)
    imported: ImportedConnectors = field(init=False)
    connection_nodes: dict[str, YamlNode] = field(default_factory=dict)
    """The YAML nodes of the environment file's connections and sites by path, for error positions.
    Set only when building.
    """

    def __post_init__(self) -> None:
        self.process_files = self._files_under("processes", ".yaml")
        if self.deployed is not None:
            self.files = {**self.deployed.files, **self.files}
        self.process_index = ProcessIndex(self.files, self.limits)
        self.imported = ImportedConnectors(self.registry)

    def environment(self) -> Environment:
        file = f"environments/{self.environment_name}.yaml"
        collected = self._new_findings(file)
        environment = Environment(self.environment_name)
        if file in self.files:
            environment, self.connection_nodes = read_environment(
                self.files[file],
                collected,
                stem=self.environment_name,
                registry=self.registry,
                limits=self.limits,
            )
        elif self.deployed is None:
            collected.add((1, 1), "", "the environment file does not exist", f"create {file}")
        if self.deployed is not None and self.deployed.settings:
            environment = _merge(settings_of.decode(self.deployed.settings), environment)
        self.findings.extend(collected.in_order())
        self.warnings += [*collected.warnings_in_order(), *ignored_files.warnings(self.files)]
        return environment

    def load_shared_files(self) -> None:
        """Load the connectors, connections, tables and functions that processes share.

        An invalid table or function still counts as defined, so its error is reported only once.
        """
        for stem, file in _by_name(self._files_under("connectors", ".yaml"), self.findings):
            self.imported.add(stem, file, self.files[file], is_built=self.is_built)
        self.registry = self.imported.registry()
        self.findings.extend(self.imported.findings)
        self.warnings.extend(self.imported.warnings)
        for stem, file in _by_name(self._files_under("connections", ".yaml"), self.findings):
            collected = self._new_findings(file)
            connection_file = read_connection(
                self.files[file],
                collected,
                stem=stem,
                file=file,
                registry=self.registry,
                limits=self.limits,
            )
            if connection_file is not None:
                self.connection_files[stem] = connection_file
                self.named_connections[stem] = connection_file.connector.type
            self.findings.extend(collected.in_order())
            self.warnings.extend(collected.warnings_in_order())
        for stem, file in _by_name(self._files_under("tables", ".csv"), self.findings):
            collected = self._new_findings(file)
            table = read_table(stem, self.files[file], collected)
            if table is not None:
                self.tables[stem] = table
            self.named_tables[stem] = file
            self.warnings.extend(collected.warnings_in_order())
            self.findings.extend(collected.in_order())
        self._read_functions()

    def _read_functions(self) -> None:
        duplicates: list[Finding] = []
        named = _by_name(by_precedence(self.files), duplicates)
        self.functions, errors = read_functions(
            {name: self.files[file] for name, file in named},
            self.registry,
            self.limits,
            {name: self._new_findings(file) for name, file in named},
            keep_names=self.is_built,
        )
        self.named_functions = {name: file for name, file in named if name in self.functions}
        for error in (*duplicates, *errors):
            # The folder may hold JavaScript that was never meant as a function.
            is_script = error.file.endswith(".js")
            (self.warnings if is_script else self.findings).append(error)

    def _reject_invalid_scripts(self, called: set[str]) -> None:
        """Turn the warnings about the JavaScript functions that a process calls into errors."""
        scripts = {PurePosixPath(file).name for file in files_of(called, self.named_functions)}
        for warning in [each for each in self.warnings if each.file.endswith(".js")]:
            if PurePosixPath(warning.file).name in scripts:
                self.warnings.remove(warning)
                self.findings.append(warning)

    def versions(self, environment: Environment, increment: Increment) -> tuple[BuiltVersion, ...]:
        versions: dict[str, BuiltVersion] = {}
        names: set[str] = set()
        checked = set(self._route_connections(environment))
        connections = self.connect(checked, environment)
        if not self.is_stored:
            self.findings += route_checks.unprotected(environment, connections)
        for file, record, definition in self._records(environment, increment):
            if record.process in names:
                what = f"the process {record.process} is also defined in another file"
                self.findings.append(Finding(file, 1, 1, "process", what))
                continue
            names.add(record.process)
            increment.records[file] = record
            if fresh := [name for name in record.connections if name not in checked]:
                connections |= self.connect(fresh, environment)
                checked.update(fresh)
            if definition is None:
                continue
            self.findings.extend(connection_fit.misfits(definition, connections))
            route_checks.check_route_references(definition, environment, self.findings)
            # The steps of a called process also appear in each of its callers.
            undeclared = key_tables.undeclared(definition, environment)
            self.findings.extend(finding for finding in undeclared if finding.file == file)
            if not self.is_stored:
                self.findings += [x for x in self.parsed[file].refusals if x not in self.findings]
                settings_file = f"environments/{environment.name}.yaml"
                for name, what in unprotected_credentials.of_steps(definition, connections):
                    self.findings.append(Finding(settings_file, 1, 1, f"connections.{name}", what))
            # A called process is part of its callers and has no version of its own.
            if not record.is_called:
                versions[definition.name] = self._build_version(file, definition, environment)
            del self.parsed[file]  # A large repository would not fit in memory once compiled.
        if not (self.is_stored or increment.is_partial):
            uses = {record.process: record.name_uses for record in increment.records.values()}
            self.findings += key_names.between(uses, uses)
            keys = {record.process: record.key_uses for record in increment.records.values()}
            self.findings += shared_keys.between(keys, keys)
            writes = {record.process: record.table_writes for record in increment.records.values()}
            self.findings += shared_tables.refusals(writes, writes)
            rows = {record.process: record.row_uses for record in increment.records.values()}
            self.findings += forwarded_rows.refusals(rows)
        if self.deployed is None and not increment.is_partial:
            self._check_repository(environment, increment.records)
        return tuple(versions[name] for name in sorted(versions))

    def _records(
        self, environment: Environment, increment: Increment
    ) -> Iterator[tuple[str, BuildRecord, ProcessDefinition | None]]:
        """Yield each valid process with its file. An unchanged one has no definition."""
        stored = preserve_literal_strings(environment, self.connection_nodes, self.connection_files)
        extensions = self.registry.extension_modules
        inputs = BuildInputs(self.files, stored, self.named_connections, extensions)
        built = 0
        for file in self.process_files:
            record, warned = increment.earlier.get(file), len(self.warnings)
            if record is not None and record.digest == inputs.digest(record):
                self.warnings += record.warnings
                yield file, record, None
            elif built >= increment.built_max and not self.findings:
                increment.is_partial = True
            elif (definition := self.process(file)) is not None:
                built += 1
                files = self.files_used(definition)
                record = BuildRecord.of(definition, files, self.warnings[warned:])
                record.table_writes = shared_tables.of_process(definition, self.parsed[file].root)
                record.digest = inputs.digest(record)
                yield file, record, definition

    def _check_repository(
        self, environment: Environment, records: Mapping[str, BuildRecord]
    ) -> None:
        """Report the errors that can be seen only if the files are a whole repository."""
        versions = {record.process for record in records.values() if not record.is_called}
        if not versions and not self.findings:
            what = "there are only called processes" if records else "there are no process files"
            what = f"nothing to deploy: {what} in this folder"
            hint = ignored_files.process_hint(self.files)
            self.findings.append(Finding("processes", 1, 1, "", what, hint))
        self._check_subscriptions(records, versions)
        self.warnings += shared_tables.warnings(
            {x.process: x.table_writes for x in records.values()}
        )
        switches = {"triggers": environment.triggers} | {
            f"sites.{site}.triggers": overrides.get("triggers", {})
            for site, overrides in environment.sites.items()
        }
        for section, processes in switches.items():
            for name in processes:
                if name not in versions and not self.findings:
                    what = f"unknown process {name}"
                    file = f"environments/{self.environment_name}.yaml"
                    self.findings.append(Finding(file, 1, 1, f"{section}.{name}", what))
        self._check_site_connections(environment)

    def _check_site_connections(self, environment: Environment) -> None:
        """Warn about overrides of unknown connections, which would leave the shared address."""
        for site, overrides in environment.sites.items():
            for name in sorted(overrides.get("connections", {}).keys() - self.connection_files):
                where, file = connection_path(name, site), f"environments/{environment.name}.yaml"
                node = self.connection_nodes[where]
                what = f"there is no file connections/{name}.yaml"
                hint = did_you_mean(name, self.connection_files)
                self.warnings.append(Finding(file, node.line, node.column, where, what, hint))

    def _check_subscriptions(
        self, records: Mapping[str, BuildRecord], versions: Collection[str]
    ) -> None:
        """Warn about triggers that subscribe to a process that this repository does not deploy."""
        for file, record in records.items():
            if record.subscribes_to and record.subscribes_to not in versions:
                what = (
                    f"this repository has no process {record.subscribes_to} that runs its own "
                    "executions, so the trigger fires only if it is deployed from elsewhere"
                )
                line, column = record.trigger_position
                self.warnings.append(Finding(file, line, column, "trigger.process", what))

    def definitions(self) -> list[ProcessDefinition]:
        """Return all valid processes, including called ones."""
        parsed = [self.process(file) for file in self.process_files]
        return [definition for definition in parsed if definition is not None]

    def process(self, file: str) -> ProcessDefinition | None:
        if file in self.parsed:
            return self.parsed[file].definition
        lookups = TableFunction(self.tables, self.named_tables)
        schemas: dict[str, Schema] = {}
        # A repository's own function named `table` comes later, so it keeps its meaning.
        functions = (
            lookups.function,
            records_function.function(
                self.limits, self.files, schemas, refuses_formulas=self.guards.formulas
            ),
            *self.functions.values(),
        )
        engine = self.registry.expressions.with_functions(functions, self.guards)
        parsed = parse_process(
            self.files[file],
            file,
            replace(self.registry, expressions=engine),
            self.limits,
            connections=self.named_connections,
            tables=self.named_tables,
            processes=self.process_index,
            files=self.files,
            is_stored=self.is_stored,
        )
        self._reject_invalid_scripts(engine.called)
        self.findings.extend(parsed.findings)
        definition, root = parsed.definition, parsed.root
        if definition is None or root is None:
            self.warnings += self._unaccepted(parsed.warnings, file, root)
            return None
        if lookups.used:
            tables = tuple(sorted({*definition.tables, *lookups.used}))
            definition = replace(definition, tables=tables)
        if schemas:
            schemas |= {schema.name: schema for schema in definition.schemas}
            definition = replace(definition, schemas=tuple(schemas.values()))
        if not self.is_built and definition.trigger.capabilities.is_schedule:
            self._check_calendar(definition, root.items["trigger"])
        if not (self.is_built or self.is_stored):
            from molecule.definition.shapes import dropped_keys

            errors = dropped_keys.errors(definition, self.tables)
            # A step of a called process may already have been reported for that file.
            self.findings += [one for one in errors if one not in self.findings]
        warnings = () if self.is_built else self._warn(definition, root, parsed.warnings)
        self.parsed[file] = ParsedProcess(definition, root, frozenset(engine.called), warnings)
        return definition

    def _warn(
        self, definition: ProcessDefinition, root: YamlNode, from_parser: Iterable[Finding]
    ) -> tuple[Finding, ...]:
        """Record the warnings that a deployment reports, and return them with those of lint."""
        from molecule.definition.authoring import process_warnings

        file, reported = definition.file, list(from_parser)
        if definition.declares_shapes():
            from molecule.definition.shapes.reporting import shape_warnings

            reported += shape_warnings(definition, root, self.files[file], self.tables)
        mistakes = process_warnings.find(definition, root, limit=self.limits.findings_max)
        advice = [one for one in mistakes if not (one.code or isinstance(one, Refusal))]
        asked = {(one.where, one.code) for one in reported if isinstance(one, Refusal) and one.code}
        reported += (x for x in mistakes if x not in advice and (x.where, x.code) not in asked)
        reported = self._unaccepted(reported, file, root)
        self.warnings += reported
        return (*reported, *advice)

    def _unaccepted(
        self, warnings: Collection[Finding], file: str, root: YamlNode | None
    ) -> list[Finding]:
        roots = {file: root}
        if any(each.file != file for each in warnings):
            roots |= self.process_index.by_name().values()
        return [
            each
            for each in warnings
            if not ((own := roots.get(each.file)) and accepted_warnings.is_accepted(each, own))
        ]

    def _check_calendar(self, definition: ProcessDefinition, trigger: YamlNode) -> None:
        if (named := trigger.items.get("calendar")) is None or named.text not in self.tables:
            return
        try:
            definition.trigger.component.upcoming(0, self.tables, 0)
        except InvalidConfig as error:
            findings = self._new_findings(definition.file)
            findings.add((named.line, named.column), "trigger", error.message)
            self.findings.extend(findings.in_order())

    def connect(self, names: Iterable[str], environment: Environment) -> dict[str, Connection]:
        """Return the named connections, combined with their settings from the environment."""
        collected = self._new_findings(f"environments/{environment.name}.yaml")
        connections: dict[str, Connection] = {}
        for name in names:
            if (connection_file := self.connection_files.get(name)) is None:
                continue
            for site, overrides in self._connection_settings(name, environment):
                connection = resolve_connection(
                    connection_file,
                    overrides,
                    collected,
                    registry=self.registry,
                    limits=self.limits,
                    site=site,
                )
                if connection is not None:
                    connections[name] = connection
        self.findings.extend(collected.in_order())
        self.warnings.extend(collected.warnings_in_order())
        return connections

    def _connection_settings(
        self, name: str, environment: Environment
    ) -> Iterator[tuple[str, YamlNode]]:
        """Yield a connection's shared settings, or those of each site if a build overrides them."""
        nodes = self.connection_nodes
        shared = nodes.get(connection_path(name)) or as_node(environment.connections.get(name, {}))
        sites = {site: own.get("connections", {}) for site, own in environment.sites.items()}
        if self.is_built or not any(name in connections for connections in sites.values()):
            yield "", shared
            return
        for site, connections in sites.items():
            own = nodes.get(connection_path(name, site)) or as_node(connections.get(name, {}))
            at = own if name in connections else nodes.get(f"sites.{site}", own)
            yield site, replace(at, items=shared.items | own.items, keys=shared.keys | own.keys)

    def route_files(self, environment: Environment) -> dict[str, str]:
        """Return the files of the connections that notification routes use."""
        names = self._route_connections(environment)
        paths = (self.connection_files[name].file for name in names)
        return {file: self.files[file].decode("utf-8-sig") for file in paths}

    def _route_connections(self, environment: Environment) -> tuple[str, ...]:
        return route_checks.check_connections(environment, self.connection_files, self.findings)

    def files_used(self, definition: ProcessDefinition) -> tuple[str, ...]:
        """Return the files that a version of this process contains."""
        files = self.connection_files
        return (
            *(definition.file, *definition.calls),
            *(files[name].file for name in definition.connections if name in files),
            *(self.named_tables[name] for name in definition.tables),
            *files_of(self.parsed[definition.file].called_functions, self.named_functions),
            *self.imported.paths(definition.types_used(), definition.profiles),
            *_schema_files(definition),
        )

    def _build_version(
        self, file: str, definition: ProcessDefinition, environment: Environment
    ) -> BuiltVersion:
        types = definition.types_used()
        package = orjson.dumps(
            {
                "format": _FORMAT,
                "process": definition.name,
                "file": file,
                "files": packaging.texts(self.files, self.files_used(definition), types)
                | _schema_files(definition),
            },
            option=orjson.OPT_SORT_KEYS,
        )
        if len(package) > self.limits.package_bytes_max:
            limit = self.limits.package_bytes_max
            self.findings.append(
                Finding(
                    file,
                    1,
                    1,
                    "",
                    f"the process and the files it uses exceed the limit of {limit} bytes "
                    "(package_bytes_max)",
                )
            )
        software = definition.required_software(self.registry.extension_modules)
        if any(path.endswith(".js") for path in self.files_used(definition)):
            software = tuple(sorted({*software, JAVASCRIPT}))
        trigger = definition.trigger
        switched_on = environment.triggers.get(definition.name, False)
        if not self.is_stored:
            volatile_checks.check_gates(definition, self._gates(definition), self.findings)
            rate_limit_checks.check(definition, self._gates(definition), self.findings)
            guard_steps.check(definition, self._gates(definition), self.findings)
        return BuiltVersion(
            definition.name,
            version_of(package),
            BuiltOptions.from_definition(
                definition,
                self._gates(definition),
                software,
            ),
            package,
            trigger_on=switched_on and (trigger.consumes or trigger.listening is not None),
            components=types,
            guarantees=guarantees.describe(definition),
        )

    def _gates(self, definition: ProcessDefinition) -> tuple[GatePolicy, ...]:
        files = self.connection_files
        connection_gates = tuple(
            files[name].gate for name in definition.connections if name in files
        )
        return connection_gates + guard_steps.guard_gates(definition)

    def _files_under(self, folder: str, suffix: str) -> list[str]:
        return sorted(
            path for path in self.files if path.startswith(f"{folder}/") and path.endswith(suffix)
        )

    def _new_findings(self, file: str) -> Findings:
        return Findings(file, limit=self.limits.findings_max, is_stored=self.is_stored)


def _by_name(paths: Iterable[str], findings: list[Finding]) -> list[tuple[str, str]]:
    """Return `(name, file)` for these files, reporting duplicate names."""
    files: dict[str, str] = {}
    for file in paths:
        name = PurePosixPath(file).stem
        if name in files:
            what = f"the name {name} is already used by {files[name]}"
            findings.append(Finding(file, 1, 1, "", what, "rename one of the files"))
        files.setdefault(name, file)
    return list(files.items())


def _schema_files(definition: ProcessDefinition) -> dict[str, str]:
    """Return the decoded text of the schema, XSD and XSLT files that a process uses, by path."""
    values = (
        step.config.anything(name)
        for step in definition.declared_steps()
        for name in ("xsd", "xslt")
        if name in step.config
    )
    schemas = (value for value in values if isinstance(value, XmlSchema | Stylesheet))
    texts = [*(one.files for one in schemas), *(one.files for one in definition.schemas)]
    return {path: text for files in texts for path, text in files.items()}


def _merge(stored: Environment, added: Environment) -> Environment:
    """Return the stored settings with each entry of `added` set or replaced."""
    return Environment(
        stored.name,
        {**stored.values, **added.values},
        {**stored.connections, **added.connections},
        {**stored.triggers, **added.triggers},
        {**stored.routes, **added.routes},
        {**stored.record_documents, **added.record_documents},
        {**stored.sites, **added.sites},
        (*stored.key_tables, *added.key_tables),
        stored.draft_writes if added.draft_writes is None else added.draft_writes,
        stored.require_replay if added.require_replay is None else added.require_replay,
        stored.strict if added.strict is None else added.strict,
    )


def version_of(package: bytes) -> VersionId:
    """Return a version's ID, which is the SHA-256 of its package as it was built."""
    return VersionId(hashlib.sha256(process_packages.as_built(package)).hexdigest())


def as_stored(package: bytes) -> bytes:
    """Return the bytes that another cluster must store to have the same version."""
    return process_packages.as_stored(package)


def migration_notes(package: bytes) -> list[str]:
    """Return the changes that were made to a stored version's files when it was read."""
    return process_packages.notes(package)


def may_be_held(package: bytes) -> bool:
    """Return False if a stored version may run in every environment."""
    return process_packages.may_be_held(package)


def contents(package: bytes) -> dict[str, Any]:
    """Decode a package into a dict with the keys `process`, `file` and `files`.

    They hold the process name, the path of its file, and all source files by path. Raises
    `DamagedData` if the bytes are not a package.
    """
    try:
        content = orjson.loads(process_packages.migrate(package))
        if content["format"] == _FORMAT and isinstance(content["files"], dict):
            return dict(content)
    except orjson.JSONDecodeError, KeyError, TypeError:
        pass
    raise DamagedData("the process package is corrupt or in an unknown format")
