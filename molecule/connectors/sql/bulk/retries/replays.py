"""Restore the values that an outdated row has overwritten, if their replacement is refused.

With `outdated_writes: replay`, a missing row overwrites a later one if a still later missing row
will set the same fields. Until then, the overwritten values are kept in the attempt's memory.
"""

from collections.abc import Collection, Iterable, Sequence

from molecule.component.contract import CallContext, LaterRow
from molecule.connectors.sql.bulk import match_keys
from molecule.connectors.sql.bulk.request_rows import RequestRows
from molecule.connectors.sql.bulk.retries.later_rows import effect_keys_of
from molecule.connectors.sql.bulk.retries.replaced_rows import Replaced
from molecule.data.rows.row_batches import Rows


def record_commit(
    call: CallContext,
    given: RequestRows,
    match: Sequence[str],
    is_new: Sequence[bool],
    replaced: Replaced,
) -> None:
    """Keep the values that a request has overwritten, and forget those that it has replaced."""
    later = call.later_rows
    if not (later and (replaced.replayed or later.overwritten)):
        return
    keys, owners, effect_keys = (
        match_keys.loose(given.rows, match),
        given.owners(),
        effect_keys_of(call),
    )
    for at, (key, row) in enumerate(zip(keys, given.rows.values(), strict=True)):
        if not (is_new[owners[at]] and (at in replaced.replayed or key in later.overwritten)):
            continue
        written = set(map(str.casefold, row)).difference(replaced.omitted.get(at, ()))
        others = (
            one
            for one in later.overwritten.pop(key, ())
            if one.effect_key != effect_keys[owners[at]]
        )
        kept = _narrowed(others, match, written, is_among=False)
        if at in replaced.replayed:
            following = later.by_effect_key.get(effect_keys[owners[at]], ())
            their_keys = match_keys.loose(_rows(following), match) if following else []
            own = (one for one, its in zip(following, their_keys, strict=True) if its == key)
            kept += _narrowed(own, match, written, is_among=True)
        if any(one.is_written for one in kept):
            later.overwritten[key] = kept


def record_refusals(call: CallContext, documents: Collection[int]) -> None:
    """Stop counting on these documents of a request to overwrite an earlier row."""
    if call.later_rows:
        effect_keys = effect_keys_of(call)
        call.later_rows.refused.update(effect_keys[at] for at in documents)


def take_lost(
    call: CallContext, given: RequestRows, match: Sequence[str], *, is_committed: bool
) -> list[Rows]:
    """Return, for each key of a request, the overwritten values that no row will replace now."""
    later = call.later_rows
    if not (later and later.overwritten and later.refused):
        return []
    keys, effect_keys, result = match_keys.loose(given.rows, match), effect_keys_of(call), []
    # The other documents of a refused request are sent again, and may still set the fields.
    owners = zip(keys, given.owners(), strict=True)
    waiting = {key for key, at in owners if not (is_committed or effect_keys[at] in later.refused)}
    for key in sorted((later.overwritten.keys() & keys) - waiting):
        rows = [one for one in later.overwritten[key] if one.effect_key not in later.refused]
        if len(rows) == len(later.overwritten[key]):
            continue
        expected = {name.casefold() for one in rows if not one.is_written for name in one.row}
        later.overwritten[key] = _narrowed(later.overwritten[key], match, expected, is_among=True)
        if lost := _narrowed(rows, match, expected, is_among=False):
            result.append(_rows(lost))
    return result


def _narrowed(
    rows: Iterable[LaterRow], match: Sequence[str], fields: Collection[str], *, is_among: bool
) -> list[LaterRow]:
    """Return the rows with only their keys and the fields that are, or are not, among `fields`."""
    result = []
    for one in rows:
        row = {
            name: value
            for name, value in one.row.items()
            if name in match or (name.casefold() in fields) == is_among
        }
        if row.keys() - match:
            types = {name: one.types[name] for name in row if name in one.types}
            result.append(one._replace(row=row, types=types))
    return result


def _rows(rows: Sequence[LaterRow]) -> Rows:
    return Rows(len(rows)).with_typed_values([one.row for one in rows], [one.types for one in rows])
