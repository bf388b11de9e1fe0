"""Store an effect's result in the target database, so that a retry can return it again.

The result is written in the same transaction as the effect and its effect key, so it exists exactly
if the effect does. It is used only for results that the database produces, such as generated keys.
"""

from typing import TYPE_CHECKING, Any, Final

from molecule.connectors.sql.connector import Sql
from molecule.model.effect import ErrorClass
from molecule.model.encoding.payload import decode_value, encode_value
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_TABLE: Final = "molecule_answers"


async def store_result(
    client: Sql, connection: "AsyncConnection", key: EffectKey, result: Any
) -> None:
    """Store the result of an effect in the current transaction."""
    from sqlalchemy import text

    if not await client.dialect.read_columns(connection, _TABLE):
        # Concurrent attempts to create the table would conflict, so serialize them.
        await client.dialect.lock_row(connection, _TABLE)
        await connection.exec_driver_sql(
            f"CREATE TABLE IF NOT EXISTS {_TABLE} (effect_key {client.dialect.key_type} "
            f"PRIMARY KEY, answer {client.dialect.text_type})"
        )
    await connection.execute(
        text(f"INSERT INTO {_TABLE} (effect_key, answer) VALUES (:key, :answer)"),  # noqa: S608 - a constant
        {"key": key, "answer": encode_value(result).decode()},
    )


async def load_result(client: Sql, connection: "AsyncConnection", key: EffectKey) -> Any:
    """Return the stored result of an effect key that was already claimed."""
    from sqlalchemy import text

    encoded = None
    if await client.dialect.read_columns(connection, _TABLE):
        query = text(f"SELECT answer FROM {_TABLE} WHERE effect_key = :key")  # noqa: S608 - a constant
        encoded = (await connection.execute(query, {"key": key})).scalar()
    if encoded is None:
        # An earlier version of the process performed the effect without storing a result.
        raise StepError(
            "the effect was already performed, but its result was not stored",
            error_class=ErrorClass.PERMANENT,
            error_code="answer_not_kept",
        )
    return decode_value(str(encoded).encode())
