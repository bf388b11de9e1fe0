"""Find the rows of an upsert that are new, because `COPY` inserts twice as fast as `MERGE`."""

# ruff: noqa: S608  # The statements contain only quoted names and integers.

from collections.abc import Callable
from typing import Any, Final

import orjson

from molecule.connectors.sql.bulk.tables import computed_during
from molecule.connectors.sql.dialects.postgresql.pipeline import Pipeline, Query, Result

_BIGINT_BITS: Final = 64
_SAMPLE_KEYS: Final = 61
_DENSE_SPAN: Final = 3
"""Reading this many consecutive keys costs about as much as looking up one."""


async def stored_keys(
    pipeline: Pipeline,
    table: str,
    column: str,
    keys: list[Any],
    *,
    share_max: float,
    if_all_new: Callable[[], object],
) -> set[Any] | None:
    """Return those of the integers or strings that an indexed column holds. The names are quoted.

    Returns None if they are, or a sample suggests that they are, more than `share_max` of all.
    If a sample suggests that there are none, `if_all_new` runs in a thread during the search.
    """
    are_integers = isinstance(keys[0], int)
    type_ = "bigint" if are_integers else "text"

    def select(condition: str, *parameters: Any) -> Query:
        query = f"SELECT CAST({column} AS {type_}) FROM {table} kept WHERE {column} {condition}"
        return Query(f"SELECT to_json(ARRAY({query}))", parameters)

    def select_among(wanted: list[Any]) -> Query:
        if not are_integers:
            return select("= ANY(CAST($1 AS text[]))", wanted)
        # This is ten times faster than quoting each item.
        literal = f"{{{orjson.dumps(wanted)[1:-1].decode()}}}"
        return select("= ANY((SELECT CAST(CAST($1 AS text) AS bigint[]))::bigint[])", literal)

    stored, range_read, limit = None, None, 1
    if are_integers:
        low, high = min(keys), max(keys)
        if max(low.bit_length(), high.bit_length()) >= _BIGINT_BITS:
            return None
        if high - low < _DENSE_SPAN * len(keys):
            limit = len(keys) // 2 + 1
        in_order = f"BETWEEN {low} AND {high} ORDER BY kept.{column} LIMIT {limit}"
        range_read = pipeline.defer(select(in_order))
    # The range may make the sample unnecessary, but it costs less than a round trip of its own.
    sample = keys[:: len(keys) // _SAMPLE_KEYS + 1]
    sampled = _selected(await pipeline.fetch(select_among(sample)))
    if range_read is not None:
        in_range = _selected(range_read)
        known = set(in_range).intersection(keys)
        if len(in_range) < limit or len(known) > share_max * len(keys):
            stored = known
    if stored is None:
        if len(sampled) > share_max * len(sample):
            return None
        search = pipeline.fetch(select_among(keys))
        found = await search if sampled else (await computed_during(search, if_all_new))[0]
        stored = set(_selected(found))
    return stored if len(stored) <= share_max * len(keys) else None


def _selected(result: Result) -> list[Any]:
    return list(result.rows[0][0])
