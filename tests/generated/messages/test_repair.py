"""A repaired dead letter does not silently undo a later row of its own input."""

import pytest

from molecule.model.operations.dead_letters import LIST_DEAD_LETTERS, REDRIVE_DEAD_LETTER
from molecule.node.actions.repair import sources
from tests.generated.messages import streams
from tests.generated.messages.consumer import consuming, deliver, files_of, messages_of
from tests.generated.messages.test_equivalence import database, delete, executions, put

__all__ = ["database"]


@pytest.mark.parametrize("others", [0, 990])
@pytest.mark.parametrize("is_compared", [True, False])
async def test_a_repair_does_not_undo_later_messages_of_its_batch(
    others, is_compared, tmp_path, database, monkeypatch
):
    if not is_compared:
        monkeypatch.setattr(sources, "_PREDICTED_BATCH_BYTES_MAX", 0)
    files = files_of(streams.steps_of("decision", "t"), database.settings)
    await database.run(
        "INSERT INTO t (id, name, email) VALUES (7, '', 'x'), (8, '', 'y'), (9, '', 'z')"
    )
    bodies = [put(1, email="x"), put(2, email="y"), delete(3), put(3, email="z")]
    bodies += [put(key + 10, name="n" * 3000) for key in range(others)]
    async with consuming(tmp_path / "node", files) as node:
        await deliver(node, messages_of([*bodies, delete(1), put(2, email="new")]))
        await node.settle()
        assert len(executions(node)) == 1
        await database.run("DELETE FROM t WHERE id BETWEEN 7 AND 9")
        await node.bulk("repair")
        # Without a comparison, only a rerun of the whole batch is safe.
        assert bool(node.started[-1].begins_at) == is_compared
    (rows,) = await database.run("SELECT id, email FROM t WHERE id < 10 ORDER BY id")
    assert rows == [(2, "new"), (3, "z")]


@pytest.mark.parametrize(("count", "warns"), [(3, False), (15_000, True)])
async def test_the_plan_warns_if_a_list_is_too_long_to_compare(count, warns, tmp_path, database):
    write = {"type": "sql.upsert", "connection": "db", "table": "t", "match": "id"}
    steps = [
        {"id": "rows", "type": "split", "path": "rows", "max": count},
        {"id": "save", **write, "on_error": "dead_letter"},
    ]
    files = files_of(steps, database.settings, {"type": "manual"})
    async with consuming(tmp_path / "node", files) as node:
        await node.submit({"rows": [{"id": n, "name": "a" if n else None} for n in range(count)]})
        await node.settle()
        plan = await node.act(
            "begin_bulk", "", plan=True, action="repair", filter={"process": "job"}
        )
        (letter,) = (await node.read(LIST_DEAD_LETTERS.name, ""))["items"]
        redrive = await node.act(REDRIVE_DEAD_LETTER.name, letter["id"], plan=True)
    assert ("warning" in redrive["plan"]) == warns
    assert "to redrive from step save" in str(plan)
    assert ("same key, step save overwrites that row" in str(plan)) == warns
