"""Turn the operations of a repository's connector files into step components."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import PurePosixPath
from typing import Any

from molecule.component.config import Config
from molecule.component.imported_api import (
    RECORD,
    STEP_FIELDS,
    Api,
    ApiOperation,
    ApiProtocol,
    Proposes,
)
from molecule.component.registry import Component, Registry
from molecule.component.spec import Field, FieldKind, Spec, ValueSchema
from molecule.definition.imported import connector_file, key_positions, profile_connection
from molecule.definition.imported.connector_file import ConnectorFile
from molecule.definition.imported.profile_steps import ProfileSteps
from molecule.definition.syntax.findings import OptionalAdvisory, did_you_mean
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import compile_one
from molecule.model import error_text
from molecule.model.errors import Finding, InvalidConfig


@dataclass(slots=True)
class ImportedConnectors:
    """The connector files of one repository."""

    installed: Registry
    files: dict[str, tuple[str, ConnectorFile]] = field(default_factory=dict)
    """The path and content of each valid file, by connector name."""
    steps: dict[str, Component] = field(default_factory=dict)
    findings: list[Finding] = field(default_factory=list)
    warnings: list[Finding] = field(default_factory=list)

    @classmethod
    def of(cls, files: Mapping[str, bytes], installed: Registry) -> ImportedConnectors:
        """Load the connector files among a repository's files."""
        imported = cls(installed)
        for path in filter(connector_file.is_connector_file, sorted(files)):
            imported.add(PurePosixPath(path).stem, path, files[path])
        return imported

    def add(self, name: str, path: str, content: bytes, *, is_built: bool = False) -> None:
        """Load a file, or record why it is invalid.

        A built version may use a name that a later release gave to a built-in connector.
        """
        try:
            if not is_built:
                check_name(name, self.installed)
            file = connector_file.read(content)
            self.steps |= components_of(name, file, self.installed)
        except InvalidConfig as error:
            line = int(str(error.facts.get("line", 0)))
            position = (line, 1) if line else _position(content, error.message)
            self.findings.append(Finding(path, *position, "", error.message))
            return
        self.files[name] = path, file
        if file.repeated_key:
            key, position = file.repeated_key
            what, hint = "is written twice, and only the last one applies", "remove one of them"
            self.warnings.append(OptionalAdvisory(path, *position, key, what, hint))
        for operation in sorted(file.operation_overrides() - file.api.operations.keys()):
            hint = did_you_mean(operation, file.api.operations, or_all=False)
            what = f"there is no operation {operation}, so this override has no effect"
            where = f"overrides.{operation}"
            self.warnings.append(
                Finding(path, *_position(content, f"{where}: "), where, what, hint)
            )

    def registry(self) -> Registry:
        """Return the installed components together with the imported operations."""
        if not self.files:
            return self.installed
        profiles = {name: file.profile for name, (_, file) in self.files.items() if file.profile}
        return replace(self.installed, steps=self.installed.steps | self.steps, profiles=profiles)

    def paths(self, types: Iterable[str], profiles: Iterable[str]) -> list[str]:
        """Return the paths of these profiles, and of the files that define these step types."""
        return sorted(self.files[name][0] for name in self._names(types, profiles))

    def _names(self, types: Iterable[str], profiles: Iterable[str]) -> set[str]:
        return {*profiles, *(one.partition(".")[0] for one in types if one in self.steps)}


def _position(content: bytes, message: str) -> key_positions.Position:
    if len(content) > connector_file.BYTES_MAX:
        return 1, 1
    return key_positions.position_of(content.decode("utf-8-sig", "replace"), message)


def check_name(name: str, installed: Registry) -> None:
    """Raise `InvalidConfig` unless an imported connector may have this name."""
    if not connector_file.NAME.fullmatch(name):
        raise InvalidConfig(
            f"{name!r} is not a valid connector name; use at most 63 of a-z, 0-9, - and _, "
            "starting with a letter"
        )
    if name in installed.connectors or any(one.startswith(f"{name}.") for one in installed.steps):
        raise InvalidConfig(f"{name} is the name of a built-in connector; use {name}-api instead")


def components_of(name: str, file: ConnectorFile, installed: Registry) -> dict[str, Component]:
    """Return the components of a file's operations by step type. Raises `InvalidConfig`."""
    protocol = installed.protocols.get(file.protocol)
    if protocol is None and file.protocol != connector_file.HAND_WRITTEN:
        hint = did_you_mean(file.protocol, [*installed.protocols, connector_file.HAND_WRITTEN])
        raise InvalidConfig(f"unknown protocol {file.protocol}; {hint}")
    connector, api = protocol.connector if protocol else file.protocol, file.api
    profile = file.profile and ProfileSteps(name, file.profile, connector, installed, api.schemas)
    if not file.source:
        profile_connection.check_placeholders(file.connection)
    components = {}
    for key in api.operations:
        operation = file.operation(key)
        is_imported = protocol and not file.is_profile_step(key)
        is_pageable = is_imported and isinstance(protocol, Proposes)
        if paging := file.overrides.get(key, {}).get("paging"):
            if not is_pageable:
                raise InvalidConfig(f"overrides.{key}.paging: applies only to an OpenAPI operation")
            _check_expressions(paging, f"overrides.{key}.paging", installed)
        if profile and not is_imported:
            own, build = profile.step(key, operation)
        try:
            if protocol and is_imported:
                own, build = (
                    protocol.spec(api, operation),
                    partial(_build, protocol, api, operation),
                )
            component = _component(f"{name}.{key}", connector, api, operation, own=own, build=build)
        except InvalidConfig as error:
            raise InvalidConfig(f"operations.{key}: {error.message}") from None
        except (LookupError, TypeError, ValueError, AttributeError) as error:
            raise InvalidConfig(f"operations.{key}: {_invalid_binding(error)}") from None
        components[component.type] = component
    return components


def _check_expressions(paging: Mapping[str, Any], where: str, installed: Registry) -> None:
    for name in sorted(paging.keys() & {"items", "next", "more", "total"}):
        try:
            compile_one(str(paging[name]), installed.expressions, field=name)
        except ExpressionError as error:
            raise InvalidConfig(f"{where}.{name}: {error}") from None


def _component(
    type_: str,
    connector: str,
    api: Api,
    operation: ApiOperation,
    *,
    own: Spec,
    build: Callable[[Config], Any],
) -> Component:
    if taken := operation.inputs.keys() & (STEP_FIELDS | own.fields.keys()):
        raise InvalidConfig(f"the input {min(taken)} has the name of a step field; rename it")
    inputs: Mapping[str, Field] = {
        name: Field(
            FieldKind.TEMPLATE,
            one.description,
            one.required,
            value_schema=ValueSchema(
                one.schema, api.schemas, is_record=RECORD in operation.binding and name == "values"
            ),
        )
        for name, one in operation.inputs.items()
    }
    spec = replace(
        own,
        summary=operation.summary,
        fields={**inputs, **own.fields},
        effect=None,
        connection=True,
        output_schema=ValueSchema(operation.output, api.schemas),
    )
    return Component(
        "operation",
        type_,
        spec,
        build,
        imported_for=connector,
    )


def _build(protocol: ApiProtocol, api: Api, operation: ApiOperation, config: Config) -> Any:
    try:
        return protocol.build(api, operation, config)
    except (LookupError, TypeError, ValueError, AttributeError) as error:
        raise InvalidConfig(_invalid_binding(error)) from None


def _invalid_binding(error: Exception) -> str:
    """Describe the failure of a protocol on a `binding` or `settings` that a user has edited."""
    return (
        f"the operation's binding in the connector file is invalid ({error_text.describe(error)}); "
        "import the connector again"
    )
