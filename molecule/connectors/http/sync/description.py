"""Ask an application for the types of its fields, and convert the values of records by them."""

import time
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple, Self

from molecule.component.config import Config
from molecule.component.conversions.declared_values import EACH_ITEM, UTC_FORMS, DeclaredValues
from molecule.component.imported_api import FIELD_SCHEMAS
from molecule.component.sync.sides import SyncRecord, SyncSide
from molecule.connector_base.http.responses import body_errors
from molecule.connectors.http.sync.endpoint import Endpoint
from molecule.expression.expression import data_error, format_value
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.naming.ids import DocumentId
from molecule.model.sync.links import Values

type Fields = Mapping[str, Mapping[str, Any]]
"""Declarations like a profile's `fields`, with `untracked` and the type of a field's `lines`."""

_KEPT_S: Final = 600
_ENTRIES: Final = {"type", "items", "empty", "utc_as"}
_EXACT: Final = {"integer": (int, "an integer"), "boolean": (bool, "true or false")}
"""An application may store any other value of these types as nothing, or as true."""


class _Known(NamedTuple):
    fields: Fields
    expires_s: float


class Description(Endpoint):
    """The `describe` request. Its copies share the responses, as do sides with one `described`."""

    def __init__(self, side: Config) -> None:
        super().__init__(side, "describe")
        self._known: dict[str, _Known] = side.anything("described") if "described" in side else {}

    @classmethod
    def of(cls, side: Config) -> Self | None:
        """Return the description of a side that declares one. Raises `InvalidConfig`."""
        return cls(side) if side.has("describe") else None

    def _configure(self, config: Config) -> None:
        super()._configure(config)
        self._types = _checked_types(config.anything("types"))
        self._untracked_if, self._lines = (
            body_errors.body_expression(config, one) for one in ("untracked_if", "lines")
        )
        if self._lines and not (config.has("new_line") and config.has("changed_line")):
            raise InvalidConfig("lines: needs `new_line` and `changed_line`")

    async def fields(self, side: SyncSide, names: Collection[str], of_type: str = "") -> Fields:
        """Return all fields. They are read again if one of `names` may have been added."""
        if (sender := getattr(side, "unrecorded", side)) is None:
            return {}
        if not of_type and (template := self.config.optional_template("type")):
            of_type = template.text(self._document({}, side.names), side.names)
        message = self.message({"type": of_type}, side.names)
        known = self._known.get(key := repr((message["path"], message["value"])))
        if known and time.monotonic() < known.expires_s and known.fields.keys() >= set(names):
            return known.fields
        try:
            response = await self.send(sender, message)
        except StepError as error:
            if error.error_class is ErrorClass.TRANSIENT_UNKNOWN:  # It was only a read.
                error.error_class = ErrorClass.TRANSIENT_DEFINITE
            raise
        entries = self.result(response)
        if not (isinstance(entries, dict) and all(isinstance(x, dict) for x in entries.values())):
            raise response.unexpected("it is no map of names to fields; check `describe.result`")
        fields = {name: self._field({**one, "name": name}) for name, one in entries.items()}
        self._known[key] = _Known(fields, time.monotonic() + _KEPT_S)
        return fields

    async def only(self, side: SyncSide, names: Collection[str], of_type: str = "") -> Fields:
        """Return those of the named fields that the application has."""
        return _only(await self.fields(side, names, of_type), names)

    async def untracked(self, side: SyncSide, names: Collection[str]) -> set[str]:
        """Return all fields that can change without the record's change time."""
        return {name for name, one in (await self.fields(side, names)).items() if one["untracked"]}

    def _field(self, entry: Values) -> dict[str, Any]:
        return {
            **self._types.get(str(entry.get("type")), {}),
            "untracked": body_errors.evaluate(self._untracked_if, entry) is True,
            "lines": body_errors.evaluate(self._lines, entry),
        }

    async def converted(self, side: SyncSide, records: Sequence[SyncRecord]) -> list[SyncRecord]:
        """Return records with their types, and with null for the spelling of "nothing"."""
        names = set[str]().union(*(one.values for one in records))
        return typed(await self.fields(side, names), records) if records else []

    async def written(self, side: SyncSide, values: Values, of_type: str = "") -> dict[str, Any]:
        """Return values and their lines as the application takes them. Raises `StepError`."""
        fields = await self.only(side, values, of_type)
        items = {
            f"{name}.{EACH_ITEM}": {"type": one["items"]}
            for name, one in fields.items()
            if "items" in one
        }
        result = dict(DeclaredValues({**fields, **items}).written(values))
        for name, field in fields.items():
            value = result[name]
            if value is None or (value == [] and not field["lines"]):
                result[name] = field.get("empty", value)
            elif field["lines"] and isinstance(value, list) and dict in map(type, value):
                result[name] = [await self._line(side, one, field["lines"]) for one in value]
            else:
                _check_exact(name, value, field)
        return result

    async def _line(self, side: SyncSide, line: Any, of_type: str) -> Any:
        if isinstance(line, list):  # The line has the application's own form.
            return line
        values = await self.written(side, line if isinstance(line, dict) else {"id": line}, of_type)
        line_id = values.pop("id", None)
        template = self.config.template("changed_line" if line_id else "new_line")
        inputs = Document(DocumentId("0"), {"type": of_type, "id": line_id, "values": values})
        return template.value(inputs, side.names)


def typed(fields: Fields, records: Sequence[SyncRecord]) -> list[SyncRecord]:
    """Convert records that were read by a description that is already known."""
    fields = _only(fields, set[str]().union(*(one.values for one in records)))
    converted = DeclaredValues(fields).read_all([one.values for one in records])
    empties = {name: one["empty"] for name, one in fields.items() if "empty" in one}

    def with_nulls(values: Values) -> Values:
        nulls = (name for name, empty in empties.items() if _is(values.get(name), empty))
        return {**values, **dict.fromkeys(nulls)}

    pairs = zip(records, converted, strict=True)
    return [record._replace(values=with_nulls(values)) for record, values in pairs]


def with_selected(side: Config, names: Collection[str] | None) -> Config:
    """Return a side whose requests also ask for these fields, if it has `fields_in`."""
    params, parameter = side.template("params"), side.optional_text("fields_in")
    if not (names and parameter and isinstance(params.shape, dict)):
        return side
    if not isinstance(listed := params.shape.get(parameter), list):
        raise InvalidConfig(f"params.{parameter}: must be written as a list of fields")
    added = [name for name in sorted(names) if name not in listed]
    shape = {**params.shape, parameter: [*listed, *added]}
    return side.with_value("params", replace(params, shape=shape))


def _only(fields: Fields, names: Collection[str]) -> Fields:
    return {name: fields[name] for name in names if name in fields}


def _is(value: Any, empty: Any) -> bool:
    return type(value) is type(empty) and bool(value == empty)


def _check_exact(name: str, value: Any, field: Mapping[str, Any]) -> None:
    if field.get("type") in _EXACT and not _is(value, field.get("empty")):
        expected, wording = _EXACT[field["type"]]
        if type(value) is not expected:
            raise data_error(f"{name}: must be {wording}, got {format_value(value)}", field=name)


def _checked_types(types: Any) -> Fields:
    if not isinstance(types, dict):
        raise InvalidConfig("types: must map the application's types to those of a profile")
    result = {name: one if isinstance(one, dict) else {"type": one} for name, one in types.items()}
    for name, one in result.items():
        is_known = one.get("type") in FIELD_SCHEMAS and one.get("utc_as", "iso") in UTC_FORMS
        if not (is_known and one.keys() <= _ENTRIES):
            raise InvalidConfig(
                f"types.{name}: must be the type of a profile's field, or a map with that `type` "
                "and optionally `empty`, `utc_as` and the type of a list's `items`"
            )
    return result
