"""Closing a client closes the connections of its cancelled calls too."""

import asyncio

import pytest

from molecule.sdk.testing import make_client


async def test_a_connection_that_is_being_released_is_closed(tmp_path):
    client = make_client("sql", f"{{url: 'sqlite:///{tmp_path}/a.db'}}")
    await client.open()
    drivers = []

    async def read():
        async with client._connection() as connection:
            await connection.exec_driver_sql("SELECT 1")
            drivers.append((await connection.get_raw_connection()).driver_connection)
            asyncio.current_task().cancel()

    with pytest.raises(asyncio.CancelledError):
        await asyncio.create_task(read())
    await client.close()
    with pytest.raises(ValueError, match="no active connection"):
        await drivers[0].execute("SELECT 1")
