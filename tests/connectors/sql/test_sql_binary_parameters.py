"""A statement stores and finds bytes in binary columns, and gives base64 text to anything else."""

import pytest

from molecule.model.settings.limits import Limits
from tests.connectors.sql import test_sql_batches
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, target = test_sql_batches.database, test_sql_batches.target

ROWS = [{"id": bytes([255, n]), "photo": bytes([255, 216, n]) if n else None} for n in range(4)]


@pytest.mark.parametrize("batches", [False, True])
@pytest.mark.parametrize("between", ["", "- {id: m, type: map, to: {id: id, photo: photo}}"])
async def test_bytes_are_inserted_updated_and_found(target, batches, between):
    kind = "bytea" if "postgresql:" in target.settings else "varbinary(9)"
    await target.run("DROP TABLE t")
    await target.run(f"CREATE TABLE t (id {kind}, photo {kind}, label varchar(9))")
    steps = f"""steps:
      {between}
      - {{id: add, type: sql.execute, connection: db, exactly_once: true,
         statement: "INSERT INTO t (label, id) VALUES (:label, :id)",
         parameters: {{id: id, label: id}}}}
      - {{id: change, type: sql.execute, connection: db, parameters: {{id: id, new: photo}},
         statement: "UPDATE t SET photo = :new WHERE id = :id"}}
      - {{id: find, type: sql.lookup, connection: db, parameters: {{id: id}},
         statement: "SELECT id FROM t WHERE t.id = :id"}}
      - {{id: read, type: sql.query, connection: db, parameters: {{id: id}},
         statement: "SELECT id, photo FROM t WHERE id IN (:id)"}}
    """
    connections = {"db": ("sql", target.settings)}
    load = Load(steps, connections, *ROWS, batches=batches, limits=Limits(batch_rows=2))
    outcome = await load.outcome()
    assert (outcome.error, outcome.values) == ("", ROWS)
    assert await target.run("SELECT label FROM t WHERE photo IS NULL") == [("/wA=",)]


async def test_an_insert_stores_mapped_bytes_in_the_same_columns(target):
    kind = "bytea" if "postgresql:" in target.settings else "varbinary(9)"
    await target.run("DROP TABLE t")
    await target.run(f"CREATE TABLE t (id {kind})")
    steps = "steps: [{id: add, type: sql.insert, connection: db, table: t, values: {id: id}}]"
    await Load(steps, {"db": ("sql", target.settings)}, *ROWS).outcome()
    assert await target.ids() == [row["id"] for row in ROWS]
