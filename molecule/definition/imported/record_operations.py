"""Derive the operations of a profile's record types, such as `issues.list`."""

import re
from collections.abc import Mapping
from typing import Any, Final

from molecule.component.imported_api import (
    ACTIONS,
    FIELD_SCHEMAS,
    RECORD,
    ApiOperation,
    Input,
    Profile,
)
from molecule.definition.imported.profile_sections import fields_of, params_of
from molecule.definition.syntax.findings import did_you_mean
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig

_READS: Final = ("list", "get", "find")
_SUMMARIES: Final = {
    "list": "{}: read all pages, and output each record.",
    "get": "{}: read one record by its ID.",
    "find": "{}: search, and output each record that is found.",
    "create": "{}: add a record.",
    "update": "{}: change the given fields of a record.",
    "save": "{}: create or update a record by its key, and look up its references by their codes.",
    "delete": "{}: delete a record.",
}


def of(profile: Profile) -> dict[str, ApiOperation]:
    """Return the operations of all record types, by name."""
    is_odata = profile.protocol == "odata"
    return {
        f"{name}.{action}": ApiOperation(
            _SUMMARIES[action].format(record.get("title") or name),
            _effect(record, action, is_odata=is_odata),
            {RECORD: name, "action": action},
            _inputs(record, action, is_odata=is_odata),
            {} if action == "delete" else _schema(fields_of(record), action="get"),
            (name,),
        )
        for name, record in profile.records.items()
        for action in ACTIONS
        if has_action(record, action, is_odata=is_odata)
    }


def has_action(record: Mapping[str, Any], action: str, *, is_odata: bool) -> bool:
    """Return whether a record type has a request. Deleting is never assumed."""
    if action == "save":
        needed = (has_action(record, one, is_odata=is_odata) for one in ("create", "get", "find"))
        # An entity set may need a filter, as lines do, and so be searchable without a list.
        is_declared = is_odata and record.get("save") is True
        return (
            record.get("save") is not False
            and (is_declared or _can_look_up(record, is_odata=is_odata))
            and all(needed)
        )
    if action in record:
        return record[action] is not False
    if is_odata or action == "delete":
        return action != "delete"
    if action == "create":
        return "list" in record and _method(record, "list") == "GET"
    return action in ("get", "update") and "item" in record


def _can_look_up(record: Mapping[str, Any], *, is_odata: bool) -> bool:
    """Return whether a search by known fields shows for certain if a record exists."""
    is_side = record.get("sync") is not False and all(
        has_action(record, one, is_odata=is_odata) for one in ("list", "get", "find")
    )
    if is_odata or not is_side:
        return is_side
    source, find = _source(record, "find"), record["find"]
    is_partial = isinstance(find, dict) and find.get("partial")
    names_fields = bool(search_fields(record)) or _mentions(source, "match")
    return names_fields and not (is_partial or _mentions(source, "parent"))


def check_references(profile: Profile, name: str) -> None:
    """Raise `InvalidConfig` unless `save` can look up each `refers_to` of a record type."""
    for field, declared in fields_of(profile.records[name]).items():
        if (target := declared.get("refers_to")) is None:
            continue
        if (other := profile.records.get(target)) is None:
            problem = f"is no record type; {did_you_mean(target, profile.records)}"
        elif "${" in str(other.get("entity_set")):
            problem = "must not have a parameter in its `entity_set`"
        elif not _can_look_up(other, is_odata=profile.protocol == "odata"):
            problem = "needs `list`, `get` and a `find` that names its fields"
        else:
            continue
        raise InvalidConfig(f"records.{name}.fields.{field}.refers_to: {target} {problem}")


def search_fields(record: Mapping[str, Any]) -> list[str]:
    """Return the only fields that `find` can search by, or none if they are not limited."""
    request = record.get("find")
    if declared := request.get("fields") if isinstance(request, dict) else None:
        return [str(name) for name in (declared if isinstance(declared, list) else [declared])]
    expressions = " ".join(re.findall(r"\$\{(.*?)\}", _source(record, "find")))
    read = re.findall(r"(?<![$\w.])(?:match|value)\b((?:\.\w+)*)", expressions)
    # A request that reads the whole `match`, or its first value, may search by any field.
    is_limited = all(read) and "{" not in expressions
    return list(dict.fromkeys(path[1:] for path in read)) if is_limited else []


def _method(record: Mapping[str, Any], action: str) -> str:
    request = record.get(action)
    request = request if isinstance(request, dict) else {}
    default = {"create": "POST", "update": "PATCH", "delete": "DELETE"}.get(action)
    return str(request.get("method") or default or ("POST" if "body" in request else "GET"))


def _effect(record: Mapping[str, Any], action: str, *, is_odata: bool) -> Effect:
    if action in _READS:
        return Effect.PURE
    if action == "save":
        return Effect.IDEMPOTENT
    if declared := record.get("effects", {}).get(action):
        return Effect(declared)
    if is_odata:
        return Effect.ONCE if action == "create" else Effect.IDEMPOTENT
    if action == "create":
        return Effect.IDEMPOTENT if record.get("idempotency_key") else Effect.ONCE
    return Effect.IDEMPOTENT if _method(record, action) in ("PUT", "DELETE") else Effect.ONCE


def _inputs(record: Mapping[str, Any], action: str, *, is_odata: bool) -> dict[str, Input]:
    inputs, source = {}, _source(record, action)
    if action in ("get", "update", "delete"):
        inputs["record_id"] = Input(required=True, description="ID of the record.")
    if action == "save":
        doc = "The business key: the fields that identify the record, with their values."
        inputs["match"] = Input(
            {"type": "object"},
            required=True,
            description=doc,
            binding={"fields": search_fields(record)},
        )
    if action in ("create", "update", "save"):
        schema = _schema(fields_of(record), action=action)
        inputs["values"] = Input(schema, description="Fields to write. Defaults to the document.")
    if action in ("update", "delete") and (is_odata or record.get("version")):
        inputs["version"] = Input(
            description="Version that the record must still have. Defaults to any version."
        )
    fields = search_fields(record) if action == "find" else []
    searched = ", ".join(f"`{name}`" for name in fields)
    if action == "find" and (is_odata or _mentions(source, "match")):
        doc = "Values to search for, by field."
        doc += f" The application can search only by {searched}." if searched else ""
        inputs["match"] = Input(
            {"type": "object"}, required=True, description=doc, binding={"fields": fields}
        )
    elif action == "find":
        doc = f"Value to search for in {searched}." if searched else "Value to search for."
        inputs["value"] = Input(required=True, description=doc, binding={"fields": fields})
    if _mentions(source, "parent"):
        inputs["parent"] = Input(
            required=True, description="ID of the record that these belong to."
        )
    for name, one in params_of(record).items():
        is_required = one["required"] and _mentions(source, rf"params\.{name}")
        inputs[name] = Input({}, is_required, one.get("description", ""), {"in": "params"})
    return inputs


def _source(record: Mapping[str, Any], action: str) -> str:
    """Return the text of the settings from which an action's requests are built."""
    parts = [record.get("headers"), record.get("entity_set")]
    # A write may read the record first.
    names = (action,) if action in (*_READS, "create") else (action, "get")
    for name in ("find", "get", "create", "update") if action == "save" else names:
        request = record.get(name)
        parts.append(request)
        if not (isinstance(request, str) or (isinstance(request, dict) and "path" in request)):
            shared = record.get("item" if name in ("get", "update", "delete") else "list")
            path = shared.get("path") if isinstance(shared, dict) else shared
            parts.append(str(path).partition("?")[0] if name == "create" else path)
    return repr(parts)


def _mentions(source: str, name: str) -> bool:
    return re.search(rf"\$\{{.*(?<![$\w./&?-]){name}\b(?![=/]|\\?['\"])", source) is not None


def _schema(fields: Mapping[str, Mapping[str, Any]], *, action: str) -> dict[str, Any]:
    """Return the JSON Schema of a record as it is read or written. Other fields pass through."""
    root = _object()
    for name, field in fields.items():
        if field.get("write_only" if action == "get" else "read_only"):
            continue
        *parents, last = name.split(".")
        holder = root
        for parent in parents:
            holder = holder["properties"].setdefault(parent, {})
            holder |= _object() | holder | {"type": ["object", "null"]}
        schema = dict(FIELD_SCHEMAS[field.get("type", "any")])
        if "type" in schema:
            types = schema["type"] if isinstance(schema["type"], list) else [schema["type"]]
            # One object stands for a code, or for a list with one item.
            is_object = action == "save" and not field.keys().isdisjoint(("refers_to", "record"))
            if is_object:  # A form offers the first type.
                types = [*types, "object"] if "array" in types else ["object", *types]
            schema["type"] = [*types, "null"]
        if text := field.get("description") or field.get("title"):
            schema["description"] = text
        if action == "save" and "refers_to" in field:
            text = (
                f"Refers to `{field['refers_to']}`, by an ID or by a map of fields to search for."
            )
            schema["description"] = text
        if "enum" in field and action != "get":
            schema["enum"] = [*field["enum"], None]
        holder["properties"][last] = schema | holder["properties"].get(last, {})
        if action == "create" and field.get("required"):
            holder.setdefault("required", []).append(last)
    return root if fields else {}


def _object() -> dict[str, Any]:
    return {"type": "object", "properties": {}, "additionalProperties": True}
