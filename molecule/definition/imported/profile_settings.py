"""Compile the settings of a profile's records and operations, which its protocol declares."""

import re
from collections.abc import Mapping
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.imported_api import ACTIONS, Profile
from molecule.component.spec import Field
from molecule.definition.imported.profile_sections import RECORD_ONLY, with_defaults
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import as_node
from molecule.definition.syntax.value_reader import ValueReader
from molecule.expression.engine import Engine
from molecule.model.errors import InvalidConfig
from molecule.model.settings.limits import Limits

_PARAMETER: Final = re.compile(r"\$\{\s*params\.(\w+)\s*\}")
_SHARED: Final = ("headers", "error_if", "retry_if", "error_reason", "types", "list_styles")
_PAGING: Final = ("by", "next", "more", "parameter", "parameter_in", "parameter_after", "first")


def of_record(record: Mapping[str, Any]) -> dict[str, Any]:
    """Return the settings of a record type's side, without the switches of its actions."""
    return {
        name: value
        for name, value in record.items()
        if name not in RECORD_ONLY
        and not (name in (*ACTIONS, "changes") and isinstance(value, bool))
    }


def of_operation(profile: Profile, binding: Mapping[str, Any]) -> dict[str, Any]:
    """Return an operation's binding with the `defaults` that apply to any request."""
    names = (*_SHARED, *_PAGING, "filters") if "by" in binding else _SHARED
    return with_defaults({k: v for k, v in profile.defaults.items() if k in names}, binding)


def with_literal_params(settings: Mapping[str, Any], params: Mapping[str, Any]) -> dict[str, Any]:
    """Put parameters into `entity_set`, which is a name and not a template."""
    if not isinstance(name := settings.get("entity_set"), str):
        return dict(settings)

    def value_of(match: re.Match[str]) -> str:
        if not isinstance(value := params.get(match[1]), str) or "${" in value:
            raise InvalidConfig(f"{match[1]}: must be a literal string, because it names a type")
        return value

    return {**settings, "entity_set": _PARAMETER.sub(value_of, name)}


def compiled(
    settings: Mapping[str, Any], fields: Mapping[str, Field], engine: Engine, where: str
) -> Config:
    """Return the settings as a `Config`. Raises `InvalidConfig` with the first error."""
    engine, node = engine.with_functions(()), as_node(settings)
    reader = ValueReader(Findings("", limit=1), engine, Limits())
    reader.reject_unknown_fields(node, fields, where)
    config = reader.config(node, fields, where)
    if reader.findings.errors or config is None:
        first = reader.findings.errors[0]
        raise InvalidConfig(f"{first.where}: {first.what}{first.hint and '; '}{first.hint}")
    # A process keeps only the variables that its own expressions read.
    if engine.read:
        raise InvalidConfig(
            f"{where}: a profile cannot read ${min(engine.read)}; declare a parameter or an input"
        )
    return config
