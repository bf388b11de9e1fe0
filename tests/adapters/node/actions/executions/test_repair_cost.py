"""The work to repair a dead letter does not grow with the number of its siblings."""

import cProfile
import pstats

import pytest

from molecule.node.actions.executions import bulk_runner
from molecule.node.actions.repair import source_reads
from molecule.worker.write_order import write_guard
from tests.adapters.node.actions.executions.test_repair_by_reading import (
    CURSOR,
    PAY_ONCE,
    SET_ASIDE,
    with_,
)
from tests.adapters.node.queries.test_monitoring import flush
from tests.fakes.invoice_application import open_billing

pytestmark = pytest.mark.slow

FILE = "{id: read, type: file.read, connection: files, path: rows.csv, format: csv}"
UPSERT = f"{{id: save, type: sql.upsert, connection: db, table: prices, match: id, {SET_ASIDE}}}"
JOBS = {"file to table": [FILE, UPSERT], "cursor to payments": [CURSOR, with_(PAY_ONCE, SET_ASIDE)]}
BATCH = 20


async def start_repair(billing, job, count):
    """Refuse every third row of a load, and return the repair of those `count` rows."""
    ids = range(1, 3 * count + 1)
    (billing.folder / "rows.csv").write_text("id,price\n" + "".join(f"{n},1\n" for n in ids))
    for number in ids:
        billing.sql("INSERT OR IGNORE INTO invoices (id) VALUES (?)", (number,))
    billing.sql(
        "CREATE TRIGGER third BEFORE INSERT ON prices WHEN new.id % 3 = 0 "
        "BEGIN SELECT RAISE(ABORT, 'refused'); END"
    )
    await billing.deploy(*JOBS[job])
    await billing.run(refused=ids[2::3])
    billing.sql("DROP TRIGGER third")
    billing.sql("UPDATE invoices SET price = 11 WHERE id = 1")  # The rows must now be compared.
    return billing.node.node.state.controls.bulks[await billing.node.begin_bulk("repair")]


async def calls_for_last_batch(folder, job, count):
    folder.mkdir()
    async with open_billing(folder) as billing:
        action = await start_repair(billing, job, count)
        for _ in range(count // BATCH):
            billing.node.node.at_ms += 10
            await flush(billing.node.node)
            with cProfile.Profile() as profile:
                await billing.node.tick_bulks()
            await billing.node.settle()
        assert action.is_finished
        assert len(billing.rows("prices") or billing.paid) == 3 * count
    return pstats.Stats(profile).total_calls


@pytest.mark.parametrize("job", JOBS)
async def test_the_last_repairs_of_a_long_load_cost_the_same(tmp_path, monkeypatch, job):
    monkeypatch.setattr(source_reads, "_REUSE_S", 600)
    monkeypatch.setattr(write_guard, "_UNCONTESTED_MAX", 10)  # Both loads count as long ones.
    few = await calls_for_last_batch(tmp_path / "few", job, 100)
    many = await calls_for_last_batch(tmp_path / "many", job, 300)
    assert many < 1.05 * few


async def test_a_repair_waits_for_the_executions_that_it_has_started(tmp_path, monkeypatch):
    monkeypatch.setattr(bulk_runner, "_UNFINISHED_MAX", BATCH)
    async with open_billing(tmp_path) as billing:
        action = await start_repair(billing, "file to table", 2 * BATCH)
        for _ in range(2):
            await billing.node.tick_bulks()
        assert action.next_index == BATCH
        await billing.node.settle()
        await billing.node.tick_bulks()
        assert action.is_finished
