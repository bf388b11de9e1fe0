"""Look ahead in a repeated list for written rows that may have the key of an unwritten one.

Memory grows only with the unwritten documents that precede a written one.
"""

import asyncio
from collections import defaultdict
from collections.abc import Sequence

from molecule.component.contract import CallContext, LaterRows, RowKeys
from molecule.component.look_ahead import ListPart
from molecule.connectors.sql.bulk import effect_ledger, match_keys, replaced_rows
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.replaced_rows import ReplacedFields, RowWrite
from molecule.connectors.sql.bulk.request_rows import RequestRows
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import EFFECTS_TABLE
from molecule.connectors.sql.stored_results import TypedResult
from molecule.data.rows.row_batches import Rows
from molecule.model.naming.ids import EffectKey


async def find(
    client: Sql, parts: Sequence[ListPart], match: Sequence[str], timeout_s: float
) -> LaterRows:
    """Implement `LookAheadOperation.find_later_rows`."""
    candidates, unwritten_parts = _Candidates(match), list[ListPart]()
    for part in parts:
        bodies, keys = await part()
        if not (bodies and (written := await _written(client, keys, timeout_s))):
            unwritten_parts.append(part)
            continue
        for earlier in unwritten_parts:
            await asyncio.to_thread(candidates.add, *await earlier(), set())
        unwritten_parts.clear()
        await asyncio.to_thread(candidates.add, bodies, keys, written)
    return await asyncio.to_thread(candidates.by_effect_key)


async def replaced(
    write: TableWrite, given: RequestRows, is_new: Sequence[bool], call: CallContext
) -> ReplacedFields:
    """Return the rows of the new documents that conflict with their `call.later_rows`."""
    if not (later := call.later_rows):
        return {}
    keys = call.row_keys.all() if call.row_keys else [call.effect_key]
    owners, match = given.owners(), tuple(write.match_fields)
    indexes = [at for at, one in enumerate(owners) if is_new[one] and keys[one] in later]
    series: dict[int, list[RowWrite]] = defaultdict(list)
    for at, row in zip(indexes, given.typed_rows(indexes), strict=True):
        series[owners[at]].append(RowWrite(at, *row, match, is_new=True))
    for owner, writes in series.items():
        writes.extend(RowWrite(-1, *row, match, is_new=False) for row in later[keys[owner]])
    return await replaced_rows.find(write, *series.values())


async def _written(client: Sql, keys: RowKeys, timeout_s: float) -> set[int]:
    deadline = asyncio.get_running_loop().time() + timeout_s
    # Nothing is written, so the transaction needs no fencing check.
    call = CallContext(EffectKey(""), timeout_s, deadline, lambda: None)
    async with client.write_transaction(call) as connection:
        if not await client.dialect.read_columns(connection, EFFECTS_TABLE):
            return set()
        return await effect_ledger.claimed(client, connection, keys)


class _Candidates:
    """The rows of each loose key that an unwritten row has, with their positions in the list."""

    def __init__(self, match: Sequence[str]) -> None:
        self._match, self._count = match, 0
        self._unwritten: dict[tuple[str, ...], list[tuple[int, EffectKey]]] = {}
        self._written: dict[tuple[str, ...], dict[str, tuple[int, TypedResult]]] = {}
        """The last row for each spelling of the key and each set of fields."""

    def add(self, bodies: Rows, keys: RowKeys, written: set[int]) -> None:
        if len(written) == len(bodies) and not self._unwritten:
            return
        given, effect_keys, indexes = RequestRows.of(bodies), keys.all(), []
        loose = match_keys.loose(given.rows, self._match)
        for at, (key, owner) in enumerate(zip(loose, given.owners(), strict=True)):
            if owner not in written:
                self._unwritten.setdefault(key, []).append((self._count + at, effect_keys[owner]))
            elif key in self._unwritten:
                indexes.append(at)
        for at, (row, types) in zip(indexes, given.typed_rows(indexes), strict=True):
            variant = repr(([row[name] for name in self._match], list(row)))
            self._written.setdefault(loose[at], {})[variant] = self._count + at, (row, types)
        self._count += len(loose)

    def by_effect_key(self) -> LaterRows:
        later: dict[EffectKey, dict[int, TypedResult]] = {}
        for key, variants in self._written.items():
            for position, effect_key in self._unwritten[key]:
                if rows := {at: row for at, row in variants.values() if at > position}:
                    later.setdefault(effect_key, {}).update(rows)
        return {key: [rows[at] for at in sorted(rows)] for key, rows in later.items()}
