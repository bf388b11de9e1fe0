"""A side that writes through the user's own steps."""

import pytest

pytestmark = pytest.mark.slow


def execute(id_, statement, **parameters):
    step = {"id": id_, "type": "sql.execute", "connection": "shop"}
    return step | {"statement": statement, "parameters": parameters}


ADD = execute("add", "INSERT INTO b VALUES (NULL, :c, :n)", c="values.code", n="values.name")
EDIT = execute("edit", "UPDATE b SET name = :n WHERE id = :i", i="id", n="values.name")
REMOVE = execute("remove", "DELETE FROM b WHERE code = :c", c="current.code")


@pytest.mark.parametrize(
    "create",
    [
        [ADD],
        [{"id": "other", "type": "map", "to": {"id": "1", "values": "values"}}, ADD],
        [{"id": "all", "type": "transaction", "connection": "shop", "steps": [ADD]}],
        [ADD, {"id": "broken", "type": "map", "to": {"id": "$error('late')"}}],
    ],
)
async def test_each_write_runs_once_and_a_refusal_leaves_nothing_to_repair(sync, create):
    steps = {"create": create, "update": [EDIT], "delete": [REMOVE]}
    await sync.deploy(side={"steps": steps}, deletes="delete")
    sync.sql("INSERT INTO a VALUES (3, 'c3', 'bad')")
    assert (await sync.run())["error_code"] == "unsynchronized"
    assert sync.names() == ["Ada", "Bob"]
    await sync.node.close_covered_failures()
    assert (await sync.node.read("failures"))["items"]
    sync.sql("UPDATE a SET name = 'Cy' WHERE id > 1")
    sync.sql("DELETE FROM a WHERE id = 1")
    await sync.run()
    assert sync.names() == ["Cy", "Cy"]
    await sync.node.close_covered_failures()
    assert not (await sync.node.read("failures"))["items"]


@pytest.mark.parametrize("change", [{"when": "false"}, {"parameters": {"c": "0"}}])
async def test_steps_that_leave_the_record_do_not_count_as_a_deletion(sync, change):
    await sync.deploy(side={"steps": {"delete": [REMOVE | change]}}, deletes="delete")
    await sync.run()
    sync.sql("DELETE FROM a WHERE id = 1")
    await sync.run()
    await sync.deploy(deletes="delete")
    await sync.run()
    assert sync.names() == ["Bob"]


async def test_all_values_includes_null_and_unchanged_fields(sync):
    both = {"c": "all_values.code", "n": "all_values.name"}
    edit = execute("edit", "UPDATE b SET code = :c, name = :n WHERE id = :i", i="id", **both)
    await sync.deploy(side={"steps": {"create": [ADD | {"parameters": both}], "update": [edit]}})
    for first, second in ((None, "Bob"), ("Ada", None)):
        sync.sql("UPDATE a SET name = iif(id = 1, ?, ?)", (first, second))
        await sync.run()
        assert dict(sync.sql("SELECT code, name FROM b")) == {"c1": first, "c2": second}
