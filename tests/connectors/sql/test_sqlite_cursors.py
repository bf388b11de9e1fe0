"""Reused SQLite cursors serve both ways in which SQLAlchemy opens a cursor."""

from types import SimpleNamespace

import aiosqlite

from molecule.connectors.sql.dialects.sqlite._cursors import reuse_cursors


async def test_a_cursor_can_be_awaited_or_entered():
    async with aiosqlite.connect(":memory:") as driver:
        reuse_cursors(SimpleNamespace(driver_connection=driver), None)
        awaited = await driver.cursor()
        await awaited.execute("SELECT 1")
        assert await awaited.fetchall() == [(1,)]
        await awaited.close()
        async with driver.cursor() as entered:
            await entered.execute("SELECT ?", (2,))
            assert await entered.fetchall() == [(2,)]
