"""Add up the writes that the finished executions with one origin have counted."""

import zlib
from base64 import b64decode
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any, Final

import orjson

from molecule.model.errors import DamagedData
from molecule.model.records import tally
from molecule.storage.erasure_queries import LINK_PREFIX
from molecule.storage.read_pool import Rows
from molecule.storage.row_types import HistoryRow

_SUCCESSORS_MAX: Final = 200
"""Bounds the time for which the leader's other deliveries wait."""
_UNREADABLE: Final = (DamagedData, zlib.error, ValueError, TypeError, LookupError)
_SUCCESSORS: Final = "SELECT execution FROM history_track WHERE name = ? LIMIT ?"


async def read_counted_writes(
    origin: str,
    buffered: Iterable[HistoryRow],
    lookup: Callable[[str, Sequence[Any]], Awaitable[Rows]],
    history_one: Callable[[str], Awaitable[HistoryRow | None]],
) -> Mapping[str, int] | None:
    """Return the counts by step, or None unless the tallies of all the executions can be read."""
    link, tallies = LINK_PREFIX + origin, []
    names = {row.execution for row in buffered if (link, "") in row.track}
    try:
        names.update(name for (name,) in await lookup(_SUCCESSORS, (link, _SUCCESSORS_MAX + 1)))
        if len(names) > _SUCCESSORS_MAX:
            return None
        for name in (origin, *names):
            if (row := await history_one(name)) is None:
                return None
            if (view := orjson.loads(row.body))["origin"] == origin:
                tallies.append(b64decode(view.get(tally.FIELD, "")))
        return tally.counted_writes(tallies)
    except _UNREADABLE:
        return None  # A balance must not keep a retry from starting.


async def read_redriven_writes(
    latest: str, history_one: Callable[[str], Awaitable[HistoryRow | None]]
) -> Mapping[str, int] | None:
    """Like `read_counted_writes`, for the attempts at one dead letter up to `latest`."""
    tallies: list[bytes] = []
    try:
        while len(tallies) < _SUCCESSORS_MAX and (row := await history_one(latest)):
            view = orjson.loads(row.body)
            if not view["begins_at"]:
                return tally.counted_writes(tallies)
            tallies.append(b64decode(view.get(tally.FIELD, "")))
            latest = view["repair_of"]
    except _UNREADABLE:
        return None
    return None
