"""Restore the values that an outdated row has overwritten, if their replacement is refused.

With `outdated_writes: replay`, a missing row overwrites a later one if a still later missing row
will set the same fields. Until then, the overwritten values are kept in the attempt's memory.
"""

from collections.abc import Collection, Iterable, Sequence

from molecule.component.contract import CallContext, LaterRow
from molecule.connectors.sql.bulk import match_keys
from molecule.connectors.sql.bulk.later_rows import effect_keys_of
from molecule.connectors.sql.bulk.replaced_rows import Replaced
from molecule.connectors.sql.bulk.request_rows import RequestRows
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
        kept = _narrowed(later.overwritten.pop(key, ()), match, written, is_among=False)
        if at in replaced.replayed:
            following = later.by_effect_key.get(effect_keys[owners[at]], ())
            their_keys = match_keys.loose(_rows(following), match) if following else []
            own = (one for one, its in zip(following, their_keys, strict=True) if its == key)
            kept += _narrowed(own, match, written, is_among=True)
        if any(one.is_written for one in kept):
            later.overwritten[key] = kept


def record_refusals(
    call: CallContext, given: RequestRows, match: Sequence[str], documents: Collection[int]
) -> list[Rows]:
    """Stop counting on these documents, and return the rows to restore for each of their keys."""
    if not (later := call.later_rows):
        return []
    effect_keys, result = effect_keys_of(call), []
    later.refused.update(effect_keys[at] for at in documents)
    for key in match_keys.loose(given.rows, match) if later.overwritten else ():
        if any(one.effect_key in later.refused for one in later.overwritten.get(key, ())):
            written = [one for one in later.overwritten.pop(key) if one.is_written]
            result.append(_rows(written))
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
