"""Declare what the SQL operations write."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import partial

from molecule.component.contract import Request
from molecule.component.writes import Writes, WrittenRecord
from molecule.connectors.sql.bulk import match_keys
from molecule.connectors.sql.bulk.target_table import TargetTable
from molecule.connectors.sql.row_source import RowSource
from molecule.expression.expression import Expression
from molecule.model.effect import WriteKind


def of_table(kind: WriteKind, table: str, match: tuple[str, ...] = ()) -> Writes:
    """Return the declaration of an operation on a table whose rows `match` identifies."""
    key = tuple(sorted(match, key=str.casefold))
    records = partial(_records, kind, key) if key else None
    return Writes(kind, (canonical(table),), records, key, by_row=True)


def of_rows(
    kind: WriteKind, table: TargetTable, source: RowSource, *, remembers_deletes: bool = False
) -> Writes:
    """Return the declaration of an insert, an upsert or a delete."""
    return replace(
        of_table(kind, table.name, source.match),
        key_sources=source.key_sources,
        is_tabular=True,
        skipped_result=({"rows": 0, "repeated": False},) if source.match else (),
        stored_keys=partial(match_keys.stored_keys, replace(table, version="")),
        version_column=source.version,
        remembers_deletes=bool(source.version) and (remembers_deletes or kind is WriteKind.DELETE),
    )


def of_replacement(table: str, where: Mapping[str, Expression], *, has_children: bool) -> Writes:
    """Return the declaration of a replacement. Each value of `where` is one whole record."""
    if not has_children and all(one.is_constant for one in where.values()):
        return of_table(WriteKind.REPLACE, table)
    key = tuple(sorted(where, key=str.casefold))

    def records(request: Request) -> Iterator[WrittenRecord]:
        parent = request.body.get("where", [])
        return _records(WriteKind.DELETE, key, Request(request.target, parent))

    kind = WriteKind.OVERWRITE if has_children else WriteKind.REPLACE
    sources = tuple(where[name] for name in key)
    return Writes(kind, (canonical(table),), records, key, not has_children, key_sources=sources)


def _records(kind: WriteKind, key: tuple[str, ...], request: Request) -> Iterator[WrittenRecord]:
    for row in request.body if isinstance(request.body, list) else [request.body]:
        fields = () if kind is WriteKind.DELETE else tuple(name.casefold() for name in row)
        record = " ".join(f"{name.casefold()}={str(row[name])!r}" for name in key)
        yield WrittenRecord(record, fields, tuple(row.values()) if fields else ())


def canonical(table: str) -> str:
    """Return the spelling of a table in `Writes.targets`."""
    plain = re.sub(r'["`\[\]\s]', "", table).casefold()
    return re.sub(r"^(?:public|dbo|main)\.", "", plain)
