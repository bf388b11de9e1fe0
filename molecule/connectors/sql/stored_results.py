"""Store an effect's result in the target database, so that a retry can return it again.

The result is written in the same transaction as the effect and its effect key, so it exists exactly
if the effect does. It is used only for results that the database produces, such as generated keys.
"""

import hashlib
from typing import TYPE_CHECKING, Any

from molecule.connectors.sql.dialects.base import ANSWERS_TABLE, Dialect
from molecule.data.codec.payload import decode_value, encode_value
from molecule.data.types.field_types import NO_TYPES, Family, FieldTypes, parse
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection


async def store_result(
    dialect: Dialect,
    connection: "AsyncConnection",
    key: str,
    result: Any,
    types: FieldTypes = NO_TYPES,
) -> None:
    """Store the result of an effect in the current transaction."""
    from sqlalchemy import text

    if not await dialect.read_columns(connection, ANSWERS_TABLE):
        # Concurrent attempts to create the table would conflict, so serialize them.
        await dialect.lock_row(connection, ANSWERS_TABLE)
        await connection.exec_driver_sql(
            f"CREATE TABLE IF NOT EXISTS {ANSWERS_TABLE} (effect_key {dialect.key_type} "
            f"PRIMARY KEY, answer {dialect.text_type})"
        )
    rows = {key: result}
    if any(parse(one).family not in (Family.INTEGER, Family.TEXT) for one in types.values()):
        rows[types_key(key)] = dict(types)
    for name, value in rows.items():
        await connection.execute(
            text(f"INSERT INTO {ANSWERS_TABLE} (effect_key, answer) VALUES (:key, :answer)"),  # noqa: S608 - a constant
            {"key": name, "answer": encode_value(value).decode()},
        )


def types_key(key: str | bytes) -> str:
    """Return the key of a result's field types. Older nodes read only the result's own row."""
    content = key.encode() if isinstance(key, str) else key  # MySQL stores keys as bytes.
    return f"types:{hashlib.sha256(content).hexdigest()}"


async def find_result(dialect: Dialect, connection: "AsyncConnection", key: str) -> Any:
    """Return the result that is stored under a key, or None."""
    from sqlalchemy import text

    if not await dialect.read_columns(connection, ANSWERS_TABLE):
        return None
    query = text(f"SELECT answer FROM {ANSWERS_TABLE} WHERE effect_key = :key")  # noqa: S608 - a constant
    encoded = (await connection.execute(query, {"key": key})).scalar()
    return None if encoded is None else decode_value(str(encoded).encode())


async def load_result(
    dialect: Dialect, connection: "AsyncConnection", key: str
) -> tuple[Any, FieldTypes]:
    """Return the stored result of an effect key that was already claimed, and its field types."""
    result = await find_result(dialect, connection, key)
    if result is None:
        # An earlier version of the process performed the effect without storing a result.
        raise StepError(
            "the effect was already performed, but its result was not stored",
            error_class=ErrorClass.PERMANENT,
            error_code="answer_not_kept",
        )
    return result, await find_result(dialect, connection, types_key(key)) or NO_TYPES
