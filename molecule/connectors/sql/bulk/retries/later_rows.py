"""Look ahead in a repeated list for written rows that may have the key of an unwritten one.

Memory grows only with the unwritten documents that precede a written one.
"""

import asyncio
from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from molecule.component.contract import CallContext, LaterRow, LaterRows, RowKeys
from molecule.component.look_ahead import ListPart
from molecule.connectors.sql.bulk import effect_ledger, match_keys
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.request_rows import RequestRows
from molecule.connectors.sql.bulk.retries import replaced_rows
from molecule.connectors.sql.bulk.retries.replaced_rows import ReplacedFields, RowWrite
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import EFFECTS_TABLE
from molecule.data.rows.row_batches import Rows
from molecule.model.naming.ids import EffectKey

_ELSEWHERE: Final = -1
"""The position of a later row, which need not be in the request."""
_LooseKey = tuple[str, ...]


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
    for part in unwritten_parts if candidates.has_conflicts else ():
        await asyncio.to_thread(candidates.add, *await part(), set(), is_trailing=True)
    return LaterRows(await asyncio.to_thread(candidates.by_effect_key))


async def replaced(
    write: TableWrite,
    given: RequestRows,
    is_new: Sequence[bool],
    call: CallContext,
    *,
    only_lasting: bool = False,
) -> ReplacedFields:
    """Return the rows of the new documents that conflict with their `call.later_rows`.

    With `only_lasting`, a row counts only if no unwritten row can set its fields again.
    """
    later = call.later_rows
    if not later or (only_lasting and not later.is_complete):
        return {}
    keys, following = effect_keys_of(call), later.by_effect_key
    owners, match = given.owners(), tuple(write.match_fields)
    indexes = [at for at, one in enumerate(owners) if is_new[one] and keys[one] in following]
    series: dict[int, list[RowWrite]] = defaultdict(list)
    for at, row in zip(indexes, given.typed_rows(indexes), strict=True):
        series[owners[at]].append(RowWrite(at, *row, match, is_new=True))
    for owner, writes in series.items():
        writes.extend(
            RowWrite(_ELSEWHERE, one.row, one.types, match, is_new=not one.is_written)
            for one in following[keys[owner]]
            if one.is_written or (only_lasting and one.effect_key not in later.refused)
        )
    result = await replaced_rows.find(write, *series.values(), only_lasting=only_lasting)
    result.pop(_ELSEWHERE, None)
    return result


def effect_keys_of(call: CallContext) -> Sequence[EffectKey]:
    """Return the effect key of each document of a request."""
    return call.row_keys.all() if call.row_keys else [call.effect_key]


async def _written(client: Sql, keys: RowKeys, timeout_s: float) -> set[int]:
    deadline = asyncio.get_running_loop().time() + timeout_s
    # Nothing is written, so the transaction needs no fencing check.
    call = CallContext(EffectKey(""), timeout_s, deadline, lambda: None)
    async with client.write_transaction(call) as connection:
        if not await client.dialect.read_columns(connection, EFFECTS_TABLE):
            return set()
        return await effect_ledger.claimed(client, connection, keys)


class _Candidates:
    """The rows of each loose key that an unwritten row has, with their documents' positions."""

    def __init__(self, match: Sequence[str]) -> None:
        self._match, self._count = match, 0
        self._unwritten: dict[_LooseKey, dict[EffectKey, int]] = {}
        self._later: dict[_LooseKey, dict[str, tuple[tuple[int, int], LaterRow]]] = {}
        """The last written and the last unwritten row of each spelling and each set of fields."""
        self._conflicting: set[_LooseKey] = set()
        """The keys for which a written row follows an unwritten one."""

    @property
    def has_conflicts(self) -> bool:
        return bool(self._conflicting)

    def add(
        self, bodies: Rows, keys: RowKeys, written: set[int], *, is_trailing: bool = False
    ) -> None:
        """Add the next part. `is_trailing` means that no written document follows."""
        if len(written) == len(bodies) and not self._unwritten:
            return
        given, effect_keys, indexes = RequestRows.of(bodies), keys.all(), []
        loose, owners = match_keys.loose(given.rows, self._match), given.owners()
        for at, (key, owner) in enumerate(zip(loose, owners, strict=True)):
            if owner in written:
                if key in self._unwritten:
                    self._conflicting.add(key)
                    indexes.append(at)
            elif key in self._conflicting or not is_trailing:
                position = self._count + owner
                # The step skips a document that repeats an earlier one's effect key.
                earlier = self._unwritten.setdefault(key, {})
                if (
                    earlier.setdefault(effect_keys[owner], position) == position
                    and len(earlier) > 1
                ):
                    indexes.append(at)
        for at, (row, types) in zip(indexes, given.typed_rows(indexes), strict=True):
            one = LaterRow(row, types, effect_keys[owners[at]], owners[at] in written)
            variant = repr(([row[name] for name in self._match], list(row), one.is_written))
            self._later.setdefault(loose[at], {})[variant] = (self._count + owners[at], at), one
        self._count += len(bodies)

    def by_effect_key(self) -> dict[EffectKey, list[LaterRow]]:
        later: dict[EffectKey, dict[tuple[int, int], LaterRow]] = {}
        for key, variants in self._later.items():
            for effect_key, position in self._unwritten[key].items():
                rows = {at: row for at, row in variants.values() if at[0] > position}
                if any(row.is_written for row in rows.values()):
                    later.setdefault(effect_key, {}).update(rows)
        return {key: [rows[at] for at in sorted(rows)] for key, rows in later.items()}
