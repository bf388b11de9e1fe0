"""Find the rows that would undo a later write, which an earlier attempt has already committed."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from itertools import chain
from typing import Any, Final, NamedTuple

from molecule.connectors.sql.bulk import match_keys, tables
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.request_rows import RequestRows
from molecule.connectors.sql.stored_results import TypedResult
from molecule.data.types.field_types import FieldTypes
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

WARNING: Final = (
    "warning: this attempt wrote a missing row, and skipped a later row with the same key because "
    "of its `effect_key`; if the later row should win, send it again with a new effect key"
)
OMISSION_WARNING: Final = (
    "warning: this attempt left out values of a missing row, because a later row with the same key "
    "has replaced them; if the earlier row should win, send it again"
)
REPLAY_WARNING: Final = (
    "warning: this attempt wrote a missing row over a later row with the same key; unless a still "
    "later one is written too, send the latest row again, and set `outdated_writes: skip`"
)
ReplacedFields = dict[int, set[str]]
"""By the index of a row or its document, the case-folded fields that later rows have set."""
_Match = tuple[str, ...]


class Replaced(NamedTuple):
    """The outdated rows of a request: those to leave out, and those to write anyway."""

    omitted: ReplacedFields
    replayed: Collection[int] = ()


class RowWrite(NamedTuple):
    """One row of a document's write. An insert has no `match`."""

    position: int
    row: Mapping[str, Any]
    types: FieldTypes
    match: _Match
    is_new: bool
    deletes: bool = False

    def keys(self, matches: Collection[_Match]) -> Iterator[tuple[_Match, str, dict[str, Any]]]:
        """Yield each match whose columns the row has, with the key's spelling and its fields."""
        fields = {name.casefold(): name for name in self.row}
        for match in filter(set(fields).issuperset, matches):
            key = {fields[name]: self.row[fields[name]] for name in match}
            yield match, repr(tuple(key.values())), key


async def find(
    table: TableWrite, *series: Sequence[RowWrite], only_lasting: bool = False
) -> ReplacedFields:
    """Return the new rows that conflict with a later, written one of the same series.

    Two spellings of a key conflict only while the table has a row that matches both. With
    `only_lasting`, the fields that a later new row sets again are no conflict.
    """
    writes = list(chain.from_iterable(series))
    matches = {tuple(sorted(map(str.casefold, one.match))) for one in writes if one.match}
    stored = {}
    for match in matches:
        keys = await tables.computed(len(writes), partial(_ambiguous_keys, writes, match))
        texts = await match_keys.stored(table, list(keys.values()))
        stored[match] = dict(zip(keys, texts, strict=True))
    conflicts = (_conflicts(one, stored, only_lasting=only_lasting) for one in series)
    return await tables.computed(len(writes), lambda: dict(chain.from_iterable(conflicts)))


def _ambiguous_keys(writes: Sequence[RowWrite], match: _Match) -> dict[str, TypedResult]:
    """Return, by their spelling, the keys that the database may equate with another spelling."""
    similar: dict[tuple[str, ...], dict[str, TypedResult]] = defaultdict(dict)
    for write in writes:
        for _, spelling, key in write.keys([match]):
            similar[tuple(map(match_keys.loose_text, key.values()))][spelling] = key, write.types
    return dict(chain.from_iterable(keys.items() for keys in similar.values() if len(keys) > 1))


def _conflicts(
    writes: Sequence[RowWrite], stored: Mapping[_Match, Mapping[str, str]], *, only_lasting: bool
) -> Iterator[tuple[int, set[str]]]:
    later: dict[tuple[_Match, str], dict[str, Any]] = {}
    deleted: set[tuple[_Match, str]] = set()
    restored: dict[tuple[_Match, str], set[str]] = defaultdict(set)
    for write in reversed(writes):
        row = {name.casefold(): value for name, value in write.row.items()}
        for match, spelling, _ in write.keys(stored):
            key = (match, stored[match].get(spelling, spelling))
            if not write.is_new:
                if write.deletes:
                    deleted.add(key)
                else:
                    later[key] = row | later.get(key, {})
            elif write.deletes:
                if key in later:
                    yield write.position, set()
            elif key in deleted or any(
                name not in match and row.get(name, value) != value
                for name, value in later.get(key, {}).items()
                if name not in restored[key]
            ):
                yield write.position, set(later.get(key, row)).difference(match)
            elif only_lasting:
                restored[key].update(row)


def lasting(
    replaced: ReplacedFields, given: RequestRows, is_new: Sequence[bool], match: Sequence[str]
) -> ReplacedFields:
    """Return the replaced rows whose old values no later row of their transaction overwrites.

    The others are harmless, and the table's triggers and unique columns may need them.
    """
    rows, owners, result = given.rows.values(), given.owners(), ReplacedFields()
    current: dict[str, set[str]] = defaultdict(set)
    for at in reversed(range(len(rows))):
        fields = current[repr([rows[at][name] for name in match])]
        if at in replaced:
            if not replaced[at] <= fields:
                result[at] = replaced[at]
        elif is_new[owners[at]]:
            fields.update(map(str.casefold, rows[at]))
    return result


def error() -> StepError:
    """Return the error of a replaced message in a batch that is written in order."""
    return StepError(
        "an earlier attempt could not write this row, and has written a later row with the same "
        "key; set this row aside with `on_error: dead_letter` and dismiss it, or send it again if "
        "it should replace the later one",
        error_class=ErrorClass.DATA,
        error_code="integrity",
    )
