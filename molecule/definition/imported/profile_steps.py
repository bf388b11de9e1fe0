"""Create the steps of a profile through the protocol of its connector."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from molecule.component.config import Config
from molecule.component.contract import Operation
from molecule.component.imported_api import ACTIONS, RECORD, ApiOperation, Declared, Profile
from molecule.component.registry import Registry
from molecule.component.spec import Spec
from molecule.definition.imported import (
    input_fields,
    profile_sections,
    profile_settings,
    record_operations,
)
from molecule.model.errors import InvalidConfig


class ProfileSteps:
    """The steps of one profile. Each record type is compiled once."""

    def __init__(
        self,
        name: str,
        profile: Profile,
        connector: str,
        installed: Registry,
        schemas: Mapping[str, Any],
    ) -> None:
        if connector not in installed.profile_protocols:
            raise InvalidConfig(f"protocol: a file with {profile.protocol} cannot be a profile")
        self._name, self._profile, self._engine = name, profile, installed.expressions
        self._protocol, self._schemas = installed.profile_protocols[connector], schemas
        self._records: dict[str, Declared] = {}

    def step(self, key: str, operation: ApiOperation) -> tuple[Spec, Callable[[Config], Operation]]:
        """Return an operation's options and its constructor. Raises `InvalidConfig`."""
        if (name := operation.binding.get(RECORD)) is None:
            declared = self._operation(operation, f"operations.{key}")
        elif (known := self._records.get(name)) is not None:
            declared = known
        else:
            samples = dict.fromkeys(profile_sections.params_of(self._profile.records[name]), "name")
            declared = self._records[name] = self._record(operation, samples)
        try:
            self._protocol.check(operation, declared)
        except InvalidConfig as error:
            where = f"operations.{key}" if name is None else f"records.{name}"
            raise InvalidConfig(f"{where}.{error.message}") from None
        return self._protocol.spec(operation), partial(self._build, operation, declared)

    def _build(self, operation: ApiOperation, declared: Declared, config: Config) -> Operation:
        record = self._profile.records.get(operation.binding.get(RECORD, ""), {})
        if "${" in str(record.get("entity_set")):
            given = {x: one.shape for x in record["params"] if (one := config.anything(x))}
            declared = self._record(operation, {**declared.defaults, **given})
        return self._protocol.build(operation, declared, config)

    def _record(self, operation: ApiOperation, params: Mapping[str, Any]) -> Declared:
        name = operation.binding[RECORD]
        record = self._profile.records[name]
        settings = profile_settings.with_literal_params(profile_settings.of_record(record), params)
        fields = self._protocol.settings(operation)
        declared = profile_sections.params_of(record)
        record_operations.check_references(self._profile, name)
        has_action = partial(
            record_operations.has_action, record, is_odata=self._profile.protocol == "odata"
        )
        return Declared(
            profile_settings.compiled(settings, fields, self._engine, f"records.{name}"),
            profile_sections.declared_fields(record),
            {key: one["default"] for key, one in declared.items() if "default" in one},
            record.get("idempotency_key") or {},
            record.get("read_as") or {},
            bool(record.get("read_back")),
            record.get("check_id") is not False,
            record.get("get") is not False,
            empty=record.get("empty"),
            decimals=record.get("decimals"),
            record=name,
            actions=frozenset(filter(has_action, ACTIONS)),
            search_fields=tuple(record_operations.search_fields(record)),
            record_types=self._records,
            as_children=profile_settings.compiled(
                profile_sections.with_defaults(settings, own),
                fields,
                self._engine,
                f"records.{name}.as_children",
            )
            if (own := record.get("as_children"))
            else None,
        )

    def _operation(self, operation: ApiOperation, where: str) -> Declared:
        try:
            fields = self._protocol.settings(operation)
        except InvalidConfig as error:
            raise InvalidConfig(f"{where}.{error.message}") from None
        profile_sections.check_key(operation.binding, f"{where}.binding")
        settings = profile_settings.of_operation(self._profile, operation.binding)
        settings = {k: v for k, v in settings.items() if k in fields or k in operation.binding}
        inputs = {
            "fields": input_fields.of(operation, self._schemas),
            "decimals": self._profile.defaults.get("decimals"),
        }
        return Declared(
            profile_settings.compiled(settings, fields, self._engine, f"{where}.binding"),
            defaults={
                name: one.schema["default"]
                for name, one in operation.inputs.items()
                if "default" in one.schema
            },
            idempotency_key=operation.binding.get("idempotency_key") or {},
            inputs=profile_sections.declared_fields(inputs),
            decimals=self._profile.defaults.get("decimals"),
        )
