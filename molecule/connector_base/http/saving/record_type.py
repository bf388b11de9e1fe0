"""Apply the declarations of a profile's record type to the values of one record and its lines."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.imported_api import Declared
from molecule.component.sync.readers import leaves, nested_value
from molecule.component.sync.sides import LineWrite, SideFields, StoredChildren, SyncSide
from molecule.component.sync.values import match_key, same
from molecule.connector_base.http.profile_records import RecordFields
from molecule.connector_base.http.saving.changes import PairedLines, is_unchanged, pair_lines
from molecule.connector_base.http.stored_values import StoredValues
from molecule.expression.expression import data_error
from molecule.expression.template import Template
from molecule.model.errors import InvalidConfig
from molecule.model.sync.links import Values, WriteKind

_SIDES_MAX: Final = 32


class RecordType:
    """One record type with the parameters of a step. Values are in the application's spelling."""

    def __init__(
        self,
        declared: Declared,
        params: Mapping[str, Any],
        side_class: type[SyncSide],
        described: dict[str, Any],
    ) -> None:
        """All sides keep the types that the application has described in `described`."""
        self._described = described
        self.name, self.declared, self.params = declared.record, declared, params
        self.fields = RecordFields(declared)
        self._stored = StoredValues(declared, is_create=False)
        self._related: dict[str, RecordType] = {}
        self._side_class, self._side = side_class, lru_cache(_SIDES_MAX)(self._new_side)

    def referred(self, field: str) -> RecordType | None:
        """Return the type to which a field refers, if it is a reference."""
        return self._related_type(self.declared.fields.get(field, {}).get("refers_to"))

    def lines(self, field: str) -> RecordType | None:
        """Return the type of a field's lines, if they have requests of their own."""
        return self._related_type(self.declared.fields.get(field, {}).get("record"))

    def _related_type(self, name: str | None) -> RecordType | None:
        if name and name not in self._related:
            declared = self.declared.record_types[name]
            params = {**self.params, **declared.defaults}
            self._related[name] = RecordType(declared, params, self._side_class, self._described)
        return self._related[name] if name else None

    def side(self, key: Values, values: Values) -> SyncSide:
        """Return a side that finds records by `key`, and reads and writes `values`."""
        lists = ((name, frozenset().union(*items)) for name, _, items in self._lists(values))
        return self._side(tuple(key), frozenset((*key, *self._own(values))), tuple(lists))

    def _new_side(
        self,
        matched: tuple[str, ...],
        written: frozenset[str],
        lists: tuple[tuple[str, frozenset[str]], ...],
    ) -> SyncSide:
        if lists and not self._side_class.child_settings:
            raise InvalidConfig(f"{lists[0][0]}: this protocol has no requests for lines")
        children = tuple(
            StoredChildren(name, *lines.side_settings(names, ()))
            for name, names in lists
            if (lines := self.lines(name))
        )
        config, fields = self.side_settings(written, matched)
        return self._side_class(config, replace(fields, children=children))

    def side_settings(
        self, written: frozenset[str], matched: tuple[str, ...]
    ) -> tuple[Config, SideFields]:
        """Return the arguments of a side, or without `matched` those of a side's children."""
        declared, kinds = self.declared, {WriteKind.CREATE, WriteKind.UPDATE}
        config = declared.settings
        if not matched:
            config, kinds = declared.as_children or config, {*kinds, WriteKind.DELETE}
        config = config.with_value("params", Template(self.params, "params", fixed=True))
        config = config.with_value("described", self._described)
        compared = frozenset(x.partition(".")[0] for x in map(self._path, written) if x)
        read = compared if "fields_in" in config and config.has("fields_in") else None
        offered = frozenset(one for one in kinds if one in declared.actions)
        return config, SideFields(read, written, matched, offered)

    def _path(self, name: str) -> str | None:
        """Return the field in which a record shows a written one, if it does."""
        is_hidden = self.declared.fields.get(name, {}).get("write_only")
        return self.declared.read_as.get(name) or (None if is_hidden else name)

    def shows(self, name: str) -> bool:
        """Return whether a written field can be compared with the stored record."""
        return self._path(name) is not None

    def _lists(self, values: Values) -> Iterator[tuple[str, RecordType, Sequence[Values]]]:
        for name, value in values.items():
            if lines := self.lines(name):
                yield name, lines, value

    def _own(self, values: Values) -> Values:
        return {name: one for name, one in values.items() if not self.lines(name)}

    def shown(self, record: Values) -> dict[str, Any]:
        """Return a stored record and its lines as a step outputs them."""
        lists = {
            name: [lines.shown(one) for one in items]
            for name, lines, items in self._lists(record)
            if isinstance(items, list) and all(isinstance(one, dict) for one in items)
        }
        return {**self.fields.read(record, ()), **lists}

    def _compared(self, wanted: Values, record: Values) -> Iterator[tuple[str, Any, Any]]:
        """Yield each wanted field that records show, with its plain value and the stored one."""
        record = self.fields.read(record, ())
        for name, value in self.fields.read(wanted, ()).items():
            # Any other field may be a comment, which each write would add again.
            if path := self._path(name):
                yield name, value, nested_value(record, path)

    def has_key(self, key: Values, record: Values, *, is_exact: bool) -> bool:
        """Return whether a record has these values. A search may ignore a filter, or the case."""
        return all(
            same(value, stored) or (not is_exact and match_key([value]) == match_key([stored]))
            for _, value, stored in self._compared(key, record)
        )

    def changed(self, wanted: Values, record: Values) -> list[str]:
        """Return the fields whose stored values differ from the wanted ones."""
        compared = self._compared(wanted, record)
        return [name for name, value, stored in compared if not is_unchanged(value, stored)]

    def changes(self, values: Values, record: Values | None) -> dict[str, Any]:
        """Return the values of the create or the update that is needed. Raises `StepError`."""
        own = self._own(values)
        if record is not None:
            own = {name: own[name] for name in self.changed(own, record)}
            self._check_lists(own)
        lists = {
            name: writes
            for name, lines, wanted in self._lists(values)
            if (writes := lines.line_writes(wanted, record[name] if record else ()))
        }
        return {**leaves(own), **lists}

    def _check_lists(self, changes: Values) -> None:
        for name, value in leaves(changes).items():
            has_objects = isinstance(value, list) and any(isinstance(x, dict | list) for x in value)
            if has_objects and self.declared.fields.get(name, {}).get("replaced") is not True:
                raise data_error(
                    f"{name}: has changed, but an update could add its items a second time; if the "
                    "application replaces the list, declare `replaced: true` for this field of "
                    f"`{self.name}` in the profile's `overrides`, or else its lines' `record`",
                    field=name,
                )

    def _identity(self, wanted: Sequence[Values]) -> list[str]:
        """Return the references by which lines are paired, so that none changes its product."""
        return [
            name
            for name, field in self.declared.fields.items()
            if "refers_to" in field and field.get("type") != "array" and self._path(name) == name
            if any(name in line for line in wanted)
        ]

    def paired(self, wanted: Sequence[Values], stored: Sequence[Values]) -> PairedLines:
        """Pair the wanted lines of this type with the stored ones."""
        return pair_lines(wanted, stored, self._identity(wanted), self.changed)

    def line_writes(self, wanted: Sequence[Values], stored: Sequence[Values]) -> list[LineWrite]:
        """Return the writes that turn the stored lines of this type into the wanted ones."""
        counterparts, surplus = self.paired(wanted, stored)
        writes, identity = (
            [LineWrite(WriteKind.DELETE, {}, x) for x in surplus],
            self._identity(wanted),
        )
        for line, current in zip(wanted, counterparts, strict=True):
            if current is None:
                writes.append(LineWrite(WriteKind.CREATE, leaves(line)))
            elif changed := self.changed(line, current):
                self._check_lists({name: line[name] for name in changed})
                # A new quantity may make the application look up the price again.
                sent = {
                    name: value
                    for name, value in line.items()
                    if self.shows(name)
                    if name in changed or not (name in identity or isinstance(value, list | dict))
                }
                writes.append(LineWrite(WriteKind.UPDATE, leaves(sent), current))
        return writes

    def problem(self, values: Values, record: Values) -> str:
        """Return what the application has not stored, or an empty string."""
        differing = {name: values[name] for name in self.changed(self._own(values), record)}
        if problem := self._stored.problem(differing, record):
            return problem
        for name, lines, wanted in self._lists(values):
            counterparts, surplus = lines.paired(wanted, record[name])
            for at, (line, stored) in enumerate(zip(wanted, counterparts, strict=True)):
                if stored is None:
                    return f"the application does not show `{name}[{at}]`, or has changed it"
                if problem := lines.problem(line, stored):
                    return f"in `{name}[{at}]`, {problem}"
            if surplus:
                return f"the application has kept or added {len(surplus)} lines in `{name}`"
        return ""
