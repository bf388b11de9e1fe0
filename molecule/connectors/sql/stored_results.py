"""Store an effect's result in the target database, so that a retry can return it again.

The result is written in the same transaction as the effect and its effect key, so it exists exactly
if the effect does. It is used only for results that the database produces, such as generated keys.
The documents of a group key share one stored row, which expires with that key.
"""

import hashlib
from collections.abc import Mapping, Sequence
from itertools import compress
from typing import TYPE_CHECKING, Any, Final

from molecule.component.batches.contract import refuse_batches
from molecule.connectors.sql.bulk.claims import Claims
from molecule.connectors.sql.dialects.base import ANSWERS_TABLE, Dialect
from molecule.model.codec.payload import decode_value, encode_value
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.types.field_types import NO_TYPES, Family, FieldTypes, parse

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

TypedResult = tuple[Any, FieldTypes]
_KEYS_PER_QUERY: Final = 1_000
_GROUP_BYTES_MAX: Final = 2 * 1024 * 1024
"""A group's results must fit into one packet of MariaDB or MySQL."""


async def complete(
    dialect: Dialect, connection: "AsyncConnection", claims: Claims, new: Sequence[TypedResult]
) -> list[TypedResult]:
    """Store the results of a request's new documents, and return the results of all."""
    every = range(len(claims.is_new))
    results = dict(zip(compress(every, claims.is_new), new, strict=True))
    rows = {key: _group([results[at] for at in own]) for key, own in claims.new_groups.items()}
    repeated = {}
    for index, key in claims.own_keys.items():
        if index in results:
            rows |= _own_rows(key, *results[index])
        else:
            repeated[index] = key
    # A document may repeat the `effect_key` of an earlier one in this request, so store first.
    await _store(dialect, connection, rows)
    keys = {*repeated.values(), *(key for key, _ in claims.earlier_groups.values())}
    stored = await _find(dialect, connection, [*keys, *map(types_key, set(repeated.values()))])
    if any(stored.get(key) is None for key in keys):
        # An earlier version of the process performed the effect without storing a result.
        raise StepError(
            "the effect was already performed, but its result was not stored",
            error_class=ErrorClass.PERMANENT,
            error_code="answer_not_kept",
        )
    for index, key in repeated.items():
        results[index] = stored[key], stored.get(types_key(key), NO_TYPES)
    for index, (key, position) in claims.earlier_groups.items():
        group = stored[key]
        types = group["own_types"].get(str(position), group["types"])
        results[index] = group["results"][position], types
    return list(map(results.__getitem__, every))


async def store_result(
    dialect: Dialect,
    connection: "AsyncConnection",
    key: str,
    result: Any,
    types: FieldTypes = NO_TYPES,
) -> None:
    """Store the result of an effect in the current transaction."""
    await _store(dialect, connection, _own_rows(key, result, types))


def _own_rows(key: str, result: Any, types: FieldTypes) -> dict[str, bytes]:
    rows = {key: encode_value(result, in_order=True)}
    if any(parse(one).family not in (Family.INTEGER, Family.TEXT) for one in types.values()):
        rows[types_key(key)] = encode_value(dict(types), in_order=True)
    return rows


def _group(results: Sequence[TypedResult]) -> bytes:
    _, types = results[0]
    group = {
        "results": [value for value, _ in results],
        "types": dict(types),
        "own_types": {str(at): dict(own) for at, (_, own) in enumerate(results) if own != types},
    }
    encoded = encode_value(group, in_order=True)
    if len(encoded) > _GROUP_BYTES_MAX:
        raise refuse_batches("the returned columns are large")
    return encoded


async def _store(
    dialect: Dialect, connection: "AsyncConnection", rows: Mapping[str, bytes]
) -> None:
    from sqlalchemy import text

    if not rows:
        return
    if not await dialect.read_columns(connection, ANSWERS_TABLE):
        # Concurrent attempts to create the table would conflict, so serialize them.
        await dialect.lock_row(connection, ANSWERS_TABLE)
        await connection.exec_driver_sql(
            f"CREATE TABLE IF NOT EXISTS {ANSWERS_TABLE} (effect_key {dialect.key_type} "
            f"PRIMARY KEY, answer {dialect.text_type})"
        )
    await connection.execute(
        text(f"INSERT INTO {ANSWERS_TABLE} (effect_key, answer) VALUES (:key, :answer)"),  # noqa: S608 - a constant
        [{"key": key, "answer": answer.decode()} for key, answer in rows.items()],
    )


def types_key(key: str | bytes) -> str:
    """Return the key of the row that holds a result's field types."""
    content = key.encode() if isinstance(key, str) else key  # MySQL stores keys as bytes.
    return f"types:{hashlib.sha256(content).hexdigest()}"


async def find_result(dialect: Dialect, connection: "AsyncConnection", key: str) -> Any:
    """Return the result that is stored under a key, or None."""
    return (await _find(dialect, connection, [key])).get(key)


async def load_result(dialect: Dialect, connection: "AsyncConnection", key: str) -> TypedResult:
    """Return the stored result of an effect key that was already claimed, and its field types."""
    (result,) = await complete(dialect, connection, Claims([False], {0: key}), ())
    return result


async def _find(
    dialect: Dialect, connection: "AsyncConnection", keys: Sequence[str]
) -> dict[str, Any]:
    from sqlalchemy import column, table

    if not keys or not await dialect.read_columns(connection, ANSWERS_TABLE):
        return {}
    answers, stored = table(ANSWERS_TABLE, column("effect_key"), column("answer")), {}
    for start in range(0, len(keys), _KEYS_PER_QUERY):
        wanted = answers.c.effect_key.in_(keys[start : start + _KEYS_PER_QUERY])
        for key, answer in await connection.execute(answers.select().where(wanted)):
            name = key.decode() if isinstance(key, bytes) else key
            stored[name] = None if answer is None else decode_value(str(answer).encode())
    return stored
