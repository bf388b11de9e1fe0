"""Reused SQLite cursors serve both ways in which SQLAlchemy opens a cursor."""

from types import SimpleNamespace

import aiosqlite

from molecule.connectors.sql.dialects.sqlite._cursors import reuse_cursors
from tests.components.builders import a_call, a_client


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


async def test_the_statements_of_a_connection_share_one_cursor(tmp_path, monkeypatch):
    cursors, execute = [], aiosqlite.Cursor.execute
    monkeypatch.setattr(
        aiosqlite.Cursor,
        "execute",
        lambda self, *args: cursors.append(self) or execute(self, *args),
    )
    (tmp_path / "a.db").touch()
    client = a_client("sql", f'{{url: "sqlite:///{tmp_path}/a.db"}}')
    await client.open()
    async with client.write_transaction(a_call()) as connection:
        cursors.clear()
        values = [(await connection.exec_driver_sql(f"SELECT {n}")).scalar() for n in range(3)]
    await client.close()
    assert (values, len(set(cursors))) == ([0, 1, 2], 1)
