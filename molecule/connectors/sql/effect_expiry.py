"""Delete old effect keys and their stored results, without ever letting an effect run twice.

A generated key starts with the ID of its original execution, which contains its time. The database
records up to which time keys were deleted, so this also holds if several clusters share it. Keys
from a step's own `effect_key` contain no time, and are kept.

Invariant: an effect whose key may have been deleted is rejected instead of being performed.
"""

import time
import zlib
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, Final

from molecule.connectors.sql import stored_results
from molecule.connectors.sql.dialects.base import ANSWERS_TABLE, EFFECTS_TABLE, Dialect
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming import execution_ids

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_DAY_MS: Final = 86_400_000
KEEP_MS_MIN: Final = 7 * _DAY_MS
_CHECKED_AGE_MS: Final = _DAY_MS
"""Younger keys cannot have been deleted. The distance to `KEEP_MS_MIN` allows for wrong clocks."""
_HORIZON_KEY: Final = "molecule: deleted through"
_WRITES_PER_CLEANUP: Final = 250
_KEYS_PER_CLEANUP: Final = 1_000
_GENERATED: Final = "e" + "_" * 20 + "/%"


def is_cleanup_due(key: str) -> bool:
    """Return True for a fixed share of all keys, so that deletions keep pace with writes."""
    return _origin_ms(key) is not None and zlib.crc32(key.encode()) % _WRITES_PER_CLEANUP == 0


def needs_upkeep(key: str) -> bool:
    """Return whether claiming a key involves `check_not_expired` or a cleanup."""
    return _may_be_deleted(_origin_ms(key)) or is_cleanup_due(key)


def _may_be_deleted(origin_ms: int | None) -> bool:
    return origin_ms is not None and origin_ms <= time.time() * 1000 - _CHECKED_AGE_MS


async def check_not_expired(dialect: Dialect, connection: "AsyncConnection", key: str) -> None:
    """Raise `StepError` if a key that was just claimed as new may have been claimed before."""
    origin_ms = _origin_ms(key)
    if origin_ms is None or not _may_be_deleted(origin_ms):
        return
    if origin_ms <= await _horizon_ms(dialect, connection):
        raise StepError(
            "the execution started longer ago than the connection's `keep_effects`, so the "
            "database no longer records whether this write was done; check that yourself, and "
            "submit the document as a new execution if it was not",
            error_class=ErrorClass.PERMANENT,
            error_code="effect_expired",
        )


async def delete_expired(dialect: Dialect, connection: "AsyncConnection", keep_ms: int) -> bool:
    """Delete the oldest expired keys in their own transaction. Return whether there were any."""
    from sqlalchemy import column, func, select, table

    now = (await connection.execute(select(func.now()))).scalar_one()
    database_now = datetime.fromisoformat(dialect.document_value(now))
    # With the earlier of two clocks, a single wrong clock cannot expire recent keys.
    now_s = min(time.time(), database_now.replace(tzinfo=database_now.tzinfo or UTC).timestamp())
    before_ms = max(0, int(now_s * 1000) - keep_ms)
    effects, answers = (
        table(name, column("effect_key")) for name in (EFFECTS_TABLE, ANSWERS_TABLE)
    )
    oldest = (
        select(effects.c.effect_key)
        .where(effects.c.effect_key > execution_ids.make_id(0, 0))
        .where(effects.c.effect_key < execution_ids.make_id(before_ms, 0))
        .where(effects.c.effect_key.like(_GENERATED))
        .order_by(effects.c.effect_key)
        .limit(_KEYS_PER_CLEANUP)
    )
    expired: dict[Any, int] = {}
    for key in (await connection.execute(oldest)).scalars():
        origin_ms = _origin_ms(key.decode(errors="replace") if isinstance(key, bytes) else key)
        if origin_ms is not None and origin_ms < before_ms:
            expired[key] = origin_ms
    if not expired:
        return False
    await dialect.lock_row(connection, _HORIZON_KEY)
    horizon_ms = max(await _horizon_ms(dialect, connection), *expired.values())
    if await dialect.read_columns(connection, ANSWERS_TABLE):
        await connection.execute(answers.delete().where(answers.c.effect_key == _HORIZON_KEY))
    await stored_results.store_result(dialect, connection, _HORIZON_KEY, horizon_ms)
    of_types = map(stored_results.types_key, expired)
    for each, deleted in ((effects, expired), (answers, expired), (answers, of_types)):
        await connection.execute(each.delete().where(each.c.effect_key.in_(list(deleted))))
    return True


async def _horizon_ms(dialect: Dialect, connection: "AsyncConnection") -> int:
    return int(await stored_results.find_result(dialect, connection, _HORIZON_KEY) or -1)


def _origin_ms(key: str) -> int | None:
    origin, separator, _ = key.partition("/")
    return execution_ids.created_at_ms(origin) if separator else None
