"""Record which documents `exactly_once` has written, with one key for up to 1,024 of them.

The generated effect keys of sibling documents differ only in a number. A *group key* names a block
of 1,024 numbers, and ends in a bitmap of those that one transaction wrote. Other documents get
their own keys, as single writes do. Both kinds are rows of the effects table, and expire alike.

Invariant: a document is written only if neither kind of key covers it, however the documents were
divided into transactions by another attempt, a retry or a redrive.
"""

import asyncio
import hashlib
import re
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Final

from molecule.component.contract import CallContext, RowKeys
from molecule.connectors.sql import effect_expiry
from molecule.connectors.sql.bulk.claims import Claims
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import ANSWERS_TABLE, EFFECTS_TABLE
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.dialects.postgresql.dialect import (
    HAS_EFFECTS_TABLE,
    HAS_SNAPSHOT,
    Postgresql,
    lock_query,
)
from molecule.connectors.sql.dialects.postgresql.pipeline import Query, pipeline_of
from molecule.connectors.sql.prepared.session import Session

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

DIGEST_LENGTH: Final = 20
_BLOCK: Final = 1_024
_BITS: Final = [1 << place for place in range(_BLOCK)]
_GROUP_MIN: Final = 16
"""Fewer documents of a block get their own keys, which keeps the group keys of a step few."""
_KEYS_PER_QUERY: Final = 1_000
_NUMBERED: Final = re.compile(r"(.*[./])(0|[1-9][0-9]{0,14})((?:~[0-9]+)*)")
_CREATION_KEY: Final = "molecule: table created"
_INSERT_ALL: Final = f"INSERT INTO {EFFECTS_TABLE} (effect_key) SELECT unnest(CAST($1 AS text[]))"
_SELECT: Final = f"SELECT effect_key FROM {EFFECTS_TABLE} WHERE effect_key"  # noqa: S608 - a constant
_LAST_SCOPE: Final = "molecule_effects_scope"
"""The key of `connection.info` with the scope of the last batch that the session has claimed."""
_CLAIM_UNLESS_GROUPED: Final = f"""
    INSERT INTO {EFFECTS_TABLE} (effect_key) SELECT CAST($1 AS text) WHERE (
        (SELECT min(effect_key) FROM {EFFECTS_TABLE} WHERE effect_key > $2) < $3
    ) IS NOT TRUE ON CONFLICT DO NOTHING RETURNING true
"""  # noqa: S608 - a constant


@dataclass(frozen=True, slots=True)
class _Siblings:
    """The rows whose keys differ only in a number: their indexes, and those numbers, sorted."""

    start: str
    indexes: Sequence[int]
    numbers: Sequence[int]

    @classmethod
    def of(cls, start: str, indexes: Sequence[int], numbers: Sequence[int]) -> "_Siblings":
        if isinstance(numbers, range) or (ascending := sorted(numbers)) == numbers:
            return cls(start, indexes, numbers)
        order = sorted(range(len(numbers)), key=numbers.__getitem__)
        return cls(start, list(map(indexes.__getitem__, order)), ascending)


async def claim(client: Sql, connection: "AsyncConnection", call: CallContext) -> Claims:
    """Claim the effect key of a document that is written alone."""
    keys = call.row_keys
    if keys is not None and keys.scope and (families := _families(keys)):
        covered = await _lock_and_read(client, connection, keys, families, call)
        if covered:
            return Claims([False], earlier_groups=covered)
    is_new = await client.claim_effect_key(connection, call.effect_key)
    return Claims([is_new], {0: call.effect_key})


async def exists(client: Sql, connection: "AsyncConnection") -> bool:
    """Return whether a claim needs no new table, whose creation would commit in MySQL."""
    names = (EFFECTS_TABLE, ANSWERS_TABLE) if isinstance(client.dialect, Mysql) else [EFFECTS_TABLE]
    return all([await client.dialect.read_columns(connection, name) for name in names])


async def create(client: Sql, connection: "AsyncConnection") -> None:
    """Create the tables that a claim needs."""
    await client.dialect.claim_effect_key(connection, _CREATION_KEY)


async def create_if_missing(client: Sql, connection: "AsyncConnection") -> None:
    """Create the tables unless the effects table exists, which needs no right to create them."""
    if connection.info.get(HAS_EFFECTS_TABLE):
        return
    if not await client.dialect.read_columns(connection, EFFECTS_TABLE):
        await create(client, connection)


async def is_claimed(client: Sql, connection: "AsyncConnection", *keys: str) -> bool:
    """Return whether a write has committed one of these keys as its own."""
    return bool(await _existing(client, connection, keys))


async def between(
    client: Sql, connection: "AsyncConnection", ranges: Iterable[tuple[str, str]]
) -> list[str]:
    """Return the stored keys within any of these exclusive bounds."""
    from sqlalchemy import or_

    table = _table()
    key = table.c.effect_key
    wanted = ((key > _bound(client, low)) & (key < _bound(client, high)) for low, high in ranges)
    result = await connection.execute(table.select().where(or_(*wanted)))
    return list(map(_text, result.scalars()))


async def claim_if_new(session: Session) -> bool:
    """Claim the key of a prepared write if it is certainly new. Otherwise, `claim` must decide."""
    call, keys, bounds = session.call, session.call.row_keys, ["", ""]
    if session.connection.info[HAS_SNAPSHOT] or effect_expiry.needs_upkeep(call.effect_key):
        return False
    if keys is not None and keys.scope:
        await session.dialect.lock_rows(session.connection, [_lock_name(keys)])
        bounds = _group_key_bounds(keys)
    is_new = bool(await session.driver.fetch(_CLAIM_UNLESS_GROUPED, call.effect_key, *bounds))
    if keys is not None and keys.scope:
        call.before_send()
    return is_new


def expect_claims(connection: "AsyncConnection", call: CallContext) -> None:
    """Have PostgreSQL lock and read for `claim_rows` in the round trip that starts a transaction.

    Only the later batches of a step do this, because the first may have to create the table.
    """
    keys = call.row_keys
    if keys is None or keys.numbers is None or not keys.scope or call.may_repeat:
        return
    if connection.info.pop(_LAST_SCOPE, None) == keys.scope:
        pipeline_of(connection).expect(lock_query([_lock_name(keys)]))
        pipeline_of(connection).expect(_range_query(*_covering_bounds(keys, _families(keys))))


async def claim_rows(
    client: Sql, connection: "AsyncConnection", call: CallContext, *, is_first: bool = True
) -> Claims:
    """Claim the keys of a batch. The first claim of a transaction may start it again."""
    keys = call.row_keys or RowKeys("")
    count = len(keys.listed if keys.numbers is None else keys.numbers)
    families = _families(keys) if keys.scope else []
    locking = call if is_first else replace(call, may_repeat=False)
    covered = await _lock_and_read(client, connection, keys, families, locking)
    if connection.info.get(HAS_EFFECTS_TABLE):  # A rollback would remove a new table.
        connection.info[_LAST_SCOPE] = keys.scope
    done = set(covered)
    if call.may_repeat or call.is_once or not keys.scope:
        listed = keys.all()
        seen = await _existing(client, connection, listed)
        for index, key in enumerate(listed):
            if key in seen:
                done.add(index)
            seen.add(key)
    groups, own = _group_keys(families, done), dict[int, str]()
    if sum(map(len, groups.values())) + len(covered) < count:
        grouped = set(covered).union(*groups.values())
        own = {at: key for at, key in enumerate(keys.all()) if at not in grouped}
    await _insert(client, connection, [*groups, *(own[at] for at in own if at not in done)])
    is_new = [index not in done for index in range(count)] if done else [True] * count
    return Claims(is_new, own, groups, covered)


async def claim_numbers(
    client: Sql, connection: "AsyncConnection", keys: RowKeys, call: CallContext
) -> set[int]:
    """Claim `keys.numbers` with group keys only, and return the indexes of those claimed before."""
    families = _families(keys)
    done = set(await _lock_and_read(client, connection, keys, families, call))
    await _insert(client, connection, list(_group_keys(families, done, size_min=1)))
    return done


async def _lock_and_read(
    client: Sql,
    connection: "AsyncConnection",
    keys: RowKeys,
    families: Sequence[_Siblings],
    call: CallContext,
) -> dict[int, tuple[str, int]]:
    """Exclude other attempts of the step until the commit, and return the result of `_covered`."""
    if keys.scope and call.may_repeat and connection.info.get(HAS_SNAPSHOT):
        # Wait for an earlier attempt, and take a new snapshot that includes its commit.
        await client.dialect.lock_row(connection, _lock_name(keys))
        await connection.rollback()
        remaining_s = call.deadline - asyncio.get_running_loop().time()
        await client.dialect.begin_writing(connection, min(call.timeout_s, remaining_s))
    await create_if_missing(client, connection)
    if keys.scope and families and isinstance(client.dialect, Postgresql):
        await client.dialect.lock_rows(connection, [_lock_name(keys)])  # Travels with the query.
    elif keys.scope:
        await client.dialect.lock_row(connection, _lock_name(keys))
    covered = await _covered(client, connection, keys, families)
    if keys.scope:
        # An attempt that lost its lease while it waited must not rely on being the first.
        call.before_send()
    return covered


def _families(keys: RowKeys) -> list[_Siblings]:
    step = _step_start(keys)
    if keys.numbers is not None:
        start = _siblings_start(step, keys.head, keys.tail)
        return [_Siblings.of(start, range(len(keys.numbers)), keys.numbers)]
    members: dict[tuple[str, str], tuple[list[int], list[int]]] = defaultdict(lambda: ([], []))
    for index, parts in enumerate(map(_NUMBERED.fullmatch, keys.listed)):
        if parts:
            indexes, numbers = members[parts[1], parts[3]]
            indexes.append(index)
            numbers.append(int(parts[2]))
    return [_Siblings.of(_siblings_start(step, *ends), *own) for ends, own in members.items()]


def _step_start(keys: RowKeys) -> str:
    # Only letters and digits follow the execution id, so every collation keeps these keys together.
    return f"{keys.scope.partition('/')[0]}/0{digest(keys.scope)}"


def _lock_name(keys: RowKeys) -> str:
    return f"effects {keys.scope}"


def _group_key_bounds(keys: RowKeys) -> list[str]:
    # The bounds differ from the keys in a digit, because collations disagree about letters.
    return [_block_start(_step_start(keys) + digit * DIGEST_LENGTH, 0) for digit in "09"]


def _siblings_start(step_start: str, head: str, tail: str) -> str:
    return step_start + digest(f"{head}\0{tail}")


def digest(text: str) -> str:
    """Return a hash of only digits, which every collation sorts alike."""
    return f"{int.from_bytes(hashlib.sha256(text.encode()).digest()[:8]):0{DIGEST_LENGTH}}"


def _block_start(start: str, block: int) -> str:
    return f"{start}{block:012}"


async def _covered(
    client: Sql, connection: "AsyncConnection", keys: RowKeys, families: Sequence[_Siblings]
) -> dict[int, tuple[str, int]]:
    """Return the group key of each row that has one, and the row's position in that group."""
    if not families:
        return {}
    bounds = _covering_bounds(keys, families)
    if isinstance(client.dialect, Postgresql):
        found = [key for (key,) in await pipeline_of(connection).read(_range_query(*bounds))]
    else:
        found = await between(client, connection, [bounds])
    bitmaps: dict[str, dict[str, int]] = defaultdict(dict)
    for stored in found:
        start, _, bitmap = stored.rpartition("x")
        if stored.startswith(_step_start(keys)):
            bitmaps[start][stored] = int(bitmap, 16)
    covered: dict[int, tuple[str, int]] = {}
    for family in families if bitmaps else ():
        for block, span in _blocks(family.numbers):
            for stored, bits in bitmaps.get(_block_start(family.start, block), {}).items():
                for index, number in zip(family.indexes[span], family.numbers[span], strict=True):
                    if bit := bits & _BITS[number % _BLOCK]:
                        covered[index] = stored, (bits & (bit - 1)).bit_count()
    return covered


def _covering_bounds(keys: RowKeys, families: Sequence[_Siblings]) -> tuple[str, str]:
    """Return the exclusive bounds of the group keys that may cover these rows."""
    if len(families) > 1:
        low, high = _group_key_bounds(keys)
        return low, high
    start, numbers = families[0].start, families[0].numbers
    return _block_start(start, numbers[0] // _BLOCK), _block_start(start, numbers[-1] // _BLOCK + 1)


def _range_query(low: str, high: str) -> Query:
    return Query(f"{_SELECT} > $1 AND effect_key < $2", (low, high))


def _blocks(numbers: Sequence[int]) -> Iterator[tuple[int, slice]]:
    """Yield each block that has some of the sorted numbers, and their positions."""
    start = 0
    while start < len(numbers):
        block = numbers[start] // _BLOCK
        stop = bisect_left(numbers, (block + 1) * _BLOCK, start)
        yield block, slice(start, stop)
        start = stop


def _group_keys(
    families: Iterable[_Siblings], done: set[int], size_min: int = _GROUP_MIN
) -> dict[str, Sequence[int]]:
    """Return the group keys for the rows that are not done, and the indexes that each covers."""
    groups: dict[str, Sequence[int]] = {}
    for family in families:
        numbers, indexes = family.numbers, family.indexes
        if len(numbers) < size_min:
            continue
        if done:
            numbers = [one for at, one in zip(indexes, numbers, strict=True) if at not in done]
            indexes = [at for at in indexes if at not in done]
        for block, span in _blocks(numbers):
            if span.stop - span.start >= size_min:
                key = f"{_block_start(family.start, block)}x{_bitmap(numbers[span]):x}"
                groups[key] = indexes[span]
    return groups


def _bitmap(numbers: Sequence[int]) -> int:
    """Return a bit for the position of each number in its block."""
    if isinstance(numbers, range):
        return ((1 << len(numbers)) - 1) << (numbers[0] % _BLOCK)
    digits, one = bytearray(b"0" * _BLOCK), ord("1")
    for number in numbers:
        digits[number % _BLOCK] = one
    return int(digits[::-1], 2)


async def _existing(client: Sql, connection: "AsyncConnection", keys: Sequence[str]) -> set[str]:

    if isinstance(client.dialect, Postgresql):
        query = Query(f"{_SELECT} = ANY($1)", (list(keys),))
        return {key for (key,) in (await pipeline_of(connection).fetch(query)).rows}
    found: set[str] = set()
    table = _table()
    for start in range(0, len(keys), _KEYS_PER_QUERY):
        wanted = [_bound(client, key) for key in keys[start : start + _KEYS_PER_QUERY]]
        result = await connection.execute(table.select().where(table.c.effect_key.in_(wanted)))
        found.update(map(_text, result.scalars()))
    return found


async def _insert(client: Sql, connection: "AsyncConnection", keys: Sequence[str]) -> None:
    """Insert new keys. If another execution has just claimed one, the batch fails on its data."""
    if not keys:
        return
    if isinstance(client.dialect, Postgresql):
        pipeline_of(connection).defer(Query(_INSERT_ALL, (list(keys),), is_kept=True))
    else:
        rows = [{"effect_key": _bound(client, key)} for key in keys]
        await connection.execute(_table().insert(), rows)
    await client.record_claims(connection, keys)


def _table() -> Any:
    from sqlalchemy import column, table

    return table(EFFECTS_TABLE, column("effect_key"))


def _bound(client: Sql, key: str) -> str | bytes:
    return key.encode() if isinstance(client.dialect, Mysql) else key


def _text(stored: str | bytes) -> str:
    return stored.decode(errors="replace") if isinstance(stored, bytes) else stored
