"""A repaired dead letter does not silently undo a later row of its own input."""

import random

import pytest

from molecule.model.operations.dead_letters import LIST_DEAD_LETTERS, REDRIVE_DEAD_LETTER
from tests.generated.messages import streams
from tests.generated.messages.consumer import consuming, deliver, files_of, messages_of
from tests.generated.messages.test_equivalence import database, delete, executions, put

__all__ = ["database"]


@pytest.mark.parametrize("others", [0, 990])
async def test_a_repair_does_not_undo_later_messages_of_its_batch(others, tmp_path, database):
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
    (rows,) = await database.run("SELECT id, email FROM t WHERE id < 10 ORDER BY id")
    assert rows == [(2, "new"), (3, "z")]


@pytest.mark.parametrize("asks", [False, True])
async def test_the_plan_asks_only_about_a_write_without_a_key(asks, tmp_path, database):
    write = {"type": "sql.execute", "connection": "db", "effect": "idempotent"}
    write["statement"] = "REPLACE INTO t (id, name) VALUES (:id, :name)"
    write["parameters"], count = {"id": "id", "name": "name"}, 3
    write |= {} if asks else {"record_key": {"row": "id"}}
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
    assert ("a later row of its input" in redrive["plan"]["refused"]) == asks
    assert ("to run again from the first" if asks else "to redrive from step save") in str(plan)


def partial_upsert(database, level, **settings):
    """Return a process that fails the documents whose `bug` is above this level."""
    row = f"bug > {level} ? $number('x' & bug) : row"
    write = {"type": "sql.upsert", "connection": "db", "table": "p", "match": "id", "values": "row"}
    steps = [
        {"id": "rows", "type": "split", "path": "rows"},
        {"id": "map", "type": "map", "to": {"row": row}, "on_error": "dead_letter"},
        {"id": "save", **write, **settings},
    ]
    return files_of(steps, database.settings, {"type": "manual"})


@pytest.mark.parametrize("exactly_once", [False, True])
@pytest.mark.parametrize("seed", range(4))
async def test_each_retry_of_partial_rows_ends_like_a_first_run(
    seed, exactly_once, tmp_path, database
):
    await database.run("CREATE TABLE p (id integer, a integer, b integer, c integer)")
    rng = random.Random(seed)

    def row(n):
        return {"id": rng.randrange(12)} | dict.fromkeys(rng.sample("abc", rng.randint(1, 2)), n)

    rows = [
        {"bug": rng.randrange(3), "row": [row(n) for _ in range(1 + seed % 2)]} for n in range(40)
    ]
    versions = [partial_upsert(database, level, exactly_once=exactly_once) for level in range(3)]
    async with consuming(tmp_path / "node", versions[0]) as node:
        await node.submit({"rows": rows})
        for level in (1, 2):
            await node.settle()
            await node.apply(versions[level])
            await node.retry(node.started[-1].execution)
            await node.settle()
            model = {}
            for one in (each for given in rows if given["bug"] <= level for each in given["row"]):
                model[one["id"]] = model.get(one["id"], dict.fromkeys(("id", *"abc"))) | one
            (stored,) = await database.run("SELECT * FROM p ORDER BY id")
            assert stored == [tuple(model[key].values()) for key in sorted(model)]


@pytest.mark.parametrize("cause", ["own key", "another execution", "redrive"])
async def test_a_retry_keeps_a_newer_value_that_it_does_not_write_again(cause, tmp_path, database):
    await database.run("CREATE TABLE p (id integer, a integer, b integer)")
    keyed = {"effect_key": "$string(row)", "accept_warnings": ["dropped_change"]}
    settings = {"exactly_once": True, **keyed} if cause == "own key" else {}
    later = {"bug": int(cause == "redrive"), "row": {"id": 1, "b": 2}}
    async with consuming(tmp_path / "node", partial_upsert(database, 0, **settings)) as node:
        first = await node.submit({"rows": [{"bug": 1, "row": {"id": 1, "a": 1, "b": 1}}, later]})
        await node.settle()
        await node.apply(partial_upsert(database, 1, **settings))
        if cause == "another execution":
            await node.submit({"rows": [later]})
        elif cause == "redrive":
            letters = (await node.read(LIST_DEAD_LETTERS.name, ""))["items"]
            await node.act(REDRIVE_DEAD_LETTER.name, max(one["id"] for one in letters))
        await node.settle()
        await node.retry(first)
        await node.settle()
    assert await database.run("SELECT * FROM p") == [[(1, 1, 2)]]
