"""Check the sections that make a connector file a profile, and apply `defaults` and `overrides`.

The settings of requests are left to the protocol, which declares them. See `profile_settings`.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

from molecule.component.conversions.declared_values import UTC_FORMS
from molecule.component.imported_api import ACTIONS, FIELD_SCHEMAS, Profile
from molecule.definition.imported.plain_checks import as_map, checked, effect
from molecule.definition.syntax.findings import did_you_mean
from molecule.model.errors import InvalidConfig

SECTIONS: Final[tuple[str, ...]] = ("application", "connection", "defaults", "records", "webhooks")
OVERRIDABLE: Final = ("defaults", "records", "webhooks")
MATURITIES: Final = ("real", "independent", "mock", "local")
RECORD_ONLY: Final = {
    **dict.fromkeys(("title", "summary"), str),
    **dict.fromkeys(("fields", "params", "effects", "idempotency_key", "read_as"), dict),
    "as_children": dict,
    **dict.fromkeys(("sync", "read_back", "check_id"), bool),
    "empty": object,
    "decimals": str,
}
"""The entries of a record type that are no settings of a side."""
_NAME: Final = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,62}")
_APPLICATION: Final = {
    **dict.fromkeys(("summary", "maturity", "tested_with", "category", "icon"), str),
    **dict.fromkeys(("search_terms", "setup", "notes"), list),
    "sources": dict,
}
_CONNECTION: Final = {
    **dict.fromkeys(("ask", "credentials", "options", "rate", "environment"), dict),
    "concurrency": object,
}
_CREDENTIAL: Final = dict.fromkeys(("title", "description"), str)
_QUESTION: Final = {**_CREDENTIAL, "example": object, "default": object, "pattern": str}
_FIELD: Final = {
    **dict.fromkeys(("type", "title", "description", "utc_as", "record"), str),
    **dict.fromkeys(("read_only", "write_only", "create_only", "required", "html"), bool),
    **dict.fromkeys(("enum", "decimal_members", "html_members"), list),
    "empty": object,
    "refers_to": str,
    "replaced": bool,
}
_MEMBERS: Final = {"decimal_members": ("array", "object"), "html_members": ("array",)}
_PARAMETER: Final = {**_CREDENTIAL, "required": bool, "default": object, "example": object}
_KEY: Final = dict.fromkeys(("header", "query", "body", "format"), str)
_EDM_TYPES: Final = {
    "decimal": "Decimal",
    "date": "Date",
    "time": "TimeOfDay",
    "timestamp": "DateTime",
    **dict.fromkeys(("timestamptz", "datetime"), "DateTimeOffset"),
    "uuid": "Guid",
}
_PAGING: Final = ("next", "more", "parameter", "parameter_after", "first")
"""The settings that belong to one paging style."""


def read(protocol: str, sections: Mapping[str, Any], overrides: Mapping[str, Any]) -> Profile:
    """Return the record types and webhooks as they apply. Raises `InvalidConfig`."""
    _check_application(sections.get("application", {}))
    check_connection(sections.get("connection", {}))
    defaults, records, webhooks = (
        merged(sections.get(name, {}), as_map(overrides.get(name), f"overrides.{name}"))
        for name in OVERRIDABLE
    )
    for section, entries in (("records", records), ("webhooks", webhooks)):
        for name, entry in entries.items():
            if not (_NAME.fullmatch(name) and isinstance(entry, dict)):
                raise InvalidConfig(
                    f"{section}.{name}: must be a map, and have a name of at most 63 letters, "
                    "digits, - and _ that starts with a letter"
                )
    if isinstance(added := (overrides.get("defaults") or {}).get("filters"), list | str):
        defaults["filters"] = _joined(sections.get("defaults", {}).get("filters"), added)
    check_key(defaults, "defaults")
    _check_decimals(defaults, "defaults")
    resolved = {name: with_defaults(defaults, one) for name, one in records.items()}
    for name, record in resolved.items():
        _add_filters(record, name, sections, overrides)
        _check_record(record, f"records.{name}")
        for field, one in fields_of(record).items():
            if one.get("record", name) not in resolved:
                hint = did_you_mean(one["record"], resolved)
                raise InvalidConfig(f"records.{name}.fields.{field}.record: is unknown; {hint}")
        if _is_addressed_by_override(name, sections, overrides):
            record.pop("check_id", None)
        if protocol == "odata":
            _add_edm_types(record)
    return Profile(protocol, resolved, webhooks, defaults)


def _add_filters(
    record: dict[str, Any], name: str, sections: Mapping[str, Any], overrides: Mapping[str, Any]
) -> None:
    """Make the `filters` of overrides extend those of the record type, instead of replace them."""
    if "filters" not in record:
        return
    own = sections.get("records", {}).get(name)
    own = own if isinstance(own, dict) else {}
    changed = (overrides.get("records") or {}).get(name) or {}
    added = [one.get("filters") for one in (overrides.get("defaults") or {}, changed)]
    if any(one is not None for one in added):
        shipped = own.get("filters", sections.get("defaults", {}).get("filters"))
        record["filters"] = _joined(shipped, *added)


def _joined(*lists: Any) -> list[Any]:
    """Return the entries of all lists. A single entry may be written without its list."""
    return [
        x for one in lists if one is not None for x in (one if isinstance(one, list) else [one])
    ]


def _add_edm_types(record: dict[str, Any]) -> None:
    """Declare in `types` the fields that would otherwise be sent and compared as strings."""
    types = {
        name.replace(".", "/"): _EDM_TYPES[one["type"]]
        for name, one in fields_of(record).items()
        if one.get("type") in _EDM_TYPES
    }
    if types and isinstance(own := record.get("types", {}), dict):
        record["types"] = types | own


def _is_addressed_by_override(
    name: str, sections: Mapping[str, Any], overrides: Mapping[str, Any]
) -> bool:
    """Return whether the profile's `check_id` was written for other requests than now apply."""
    changed = {
        *(overrides.get("defaults") or ()),
        *((overrides.get("records") or {}).get(name) or ()),
    }
    is_new = name not in sections.get("records", {})
    return "check_id" not in changed and (is_new or not changed.isdisjoint(("id", "item", "get")))


def merged(base: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    """Return `base` with `changes`, in which maps merge and null removes an entry."""
    result = dict(base)
    for key, value in changes.items():
        before = result.get(key)
        if key in (*ACTIONS, "changes") and isinstance(before, str) and isinstance(value, dict):
            before = {"path": before}  # A request may be written as its path.
        if value is None:
            result.pop(key, None)
        elif isinstance(value, dict) and isinstance(before, dict):
            result[key] = merged(before, value)
        else:
            result[key] = value
    return result


def with_defaults(defaults: Mapping[str, Any], own: Mapping[str, Any]) -> dict[str, Any]:
    """Return settings with the shared ones, except those of another paging style."""
    if own.get("by", defaults.get("by")) != defaults.get("by"):
        defaults = {name: one for name, one in defaults.items() if name not in _PAGING}
    if "idempotency_key" in own:
        defaults = {name: one for name, one in defaults.items() if name != "idempotency_key"}
    return merged(defaults, own)


def fields_of(record: Mapping[str, Any]) -> dict[str, dict[str, Any]]:
    """Return a record type's `fields`, each in its long form."""
    fields = record.get("fields") or {}
    return {name: {"type": x} if isinstance(x, str) else x or {} for name, x in fields.items()}


def declared_fields(record: Mapping[str, Any]) -> dict[str, dict[str, Any]]:
    """Return a record type's `fields`, each with the `empty` and the `sent_as` that apply to it."""
    form = {"sent_as": record["decimals"]} if record.get("decimals") else {}
    return {
        name: _with_empty(one, record) | (form if one.get("type") == "decimal" else {})
        for name, one in fields_of(record).items()
    }


def _with_empty(field: dict[str, Any], record: Mapping[str, Any]) -> dict[str, Any]:
    """Give a field the record's spelling of "nothing", unless that is one of its own values."""
    if "empty" in field or "empty" not in record:
        return field
    empty = record["empty"]
    is_boolean = isinstance(empty, bool) and field.get("type", "any") in ("boolean", "any")
    return field if is_boolean or type(empty) in (int, float) else {**field, "empty": empty}


def params_of(record: Mapping[str, Any]) -> dict[str, dict[str, Any]]:
    """Return a record type's `params`. One without a default is required unless it says not."""
    params = {name: one or {} for name, one in (record.get("params") or {}).items()}
    return {name: {"required": "default" not in one, **one} for name, one in params.items()}


def check_key(settings: Mapping[str, Any], where: str) -> None:
    """Raise `InvalidConfig` if the settings have an invalid `idempotency_key`."""
    if settings.get("idempotency_key") is None:
        return
    key = checked(settings["idempotency_key"], _KEY, f"{where}.idempotency_key: ")
    if len(key.keys() - {"format"}) != 1 or key.get("format", "uuid") != "uuid":
        raise InvalidConfig(
            f"{where}.idempotency_key: must have either `header`, `query` or `body`, and may have "
            "`format: uuid`"
        )
    if "format" in key and key.get("header", "").lower() == "idempotency-key":
        raise InvalidConfig(
            f"{where}.idempotency_key.format: the connection sets Idempotency-Key itself, so the "
            "format cannot change; remove it"
        )


def _check_application(value: Any) -> None:
    application = checked(value, _APPLICATION, "application: ")
    if application.get("maturity", "mock") not in MATURITIES:
        raise InvalidConfig(f"application.maturity: must be one of {', '.join(MATURITIES)}")
    for name in ("search_terms", "setup", "notes", "sources"):
        entries = application.get(name, [])
        for key, entry in entries.items() if isinstance(entries, dict) else enumerate(entries):
            if not isinstance(entry, str):
                raise InvalidConfig(
                    f"application.{name}[{key}]: must be a string; put it in quotes if it "
                    "contains a colon"
                )


def check_connection(value: Any) -> None:
    """Raise `InvalidConfig` if a `connection` section is invalid."""
    connection = checked(value, _CONNECTION, "connection: ")
    for name, credential in connection.get("credentials", {}).items():
        checked(credential or {}, _CREDENTIAL, f"connection.credentials.{name}: ")
    for name, question in connection.get("ask", {}).items():
        where = f"connection.ask.{name}"
        if name in connection.get("credentials", {}):
            raise InvalidConfig(f"{where}: a credential has the same name; rename one of them")
        try:
            re.compile(checked(question or {}, _QUESTION, f"{where}: ").get("pattern", ""))
        except re.error as error:
            raise InvalidConfig(f"{where}.pattern: {error}") from None


def _check_decimals(settings: Mapping[str, Any], where: str) -> None:
    if settings.get("decimals") not in (None, "string", "number"):
        raise InvalidConfig(f"{where}.decimals: must be string or number")


def _check_record(record: Mapping[str, Any], where: str) -> None:
    checked({name: record.get(name) for name in RECORD_ONLY}, RECORD_ONLY, f"{where}: ")
    check_key(record, where)
    _check_decimals(record, where)
    for name, path in (record.get("read_as") or {}).items():
        if not (isinstance(path, str) or path is False):
            raise InvalidConfig(f"{where}.read_as.{name}: must be a field's name, or false")
    for name, field in fields_of(record).items():
        kind = checked(field, _FIELD, f"{where}.fields.{name}: ").get("type", "any")
        if kind not in FIELD_SCHEMAS:
            hint = did_you_mean(kind, FIELD_SCHEMAS)
            raise InvalidConfig(f"{where}.fields.{name}: unknown type {kind}; {hint}")
        if (form := field.get("utc_as")) and not (form in UTC_FORMS and kind == "timestamptz"):
            raise InvalidConfig(
                f"{where}.fields.{name}.utc_as: must be iso or sql, in a field of the type "
                "timestamptz"
            )
        for entry, kinds in _MEMBERS.items():
            members = field.get(entry) or ()
            if members and not (all(isinstance(x, str) and x for x in members) and kind in kinds):
                raise InvalidConfig(
                    f"{where}.fields.{name}.{entry}: must be a list of names, in a field of the "
                    f"type {' or '.join(kinds)}"
                )
    for name, parameter in record.get("params", {}).items():
        checked(parameter or {}, _PARAMETER, f"{where}.params.{name}: ")
        if not name.isidentifier():
            raise InvalidConfig(f"{where}.params.{name}: a name has only letters, digits and _")
    effects = checked(record.get("effects", {}), dict.fromkeys(ACTIONS, str), f"{where}.effects: ")
    for action, value in effects.items():
        is_pure = effect(value, f"{where}.effects.{action}") == "pure"
        if is_pure != (action in ("list", "get", "find")):
            raise InvalidConfig(f"{where}.effects.{action}: reads are pure, and writes are not")
