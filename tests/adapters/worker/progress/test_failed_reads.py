"""Neither a failed read nor a cursor takes rows from a table or a file."""

import pytest

from molecule.definition.syntax.findings import Findings

FILES = """{id: files, type: split, path: '[{"f": "a"}, {"f": "b"}]'}"""
ROWS = "{id: rows, type: filter, if: $exists(id)}"
REPLACE = "{id: all, type: sql.replace, connection: db, table: copies}"
COMBINE = "{id: csv, type: combine, format: csv}"
WRITE = "{id: out, type: file.write, connection: files, path: all.csv, format: bytes}"
CHANGES = "{id: read, type: sql.query, connection: db, statement: SELECT * FROM orders, cursor: id}"
CLEAR = (
    "{id: c, type: sql.execute, connection: db, statement: DELETE FROM copies, write_kind: clear}"
)
INSERT = "{id: add, type: sql.insert, connection: db, table: copies}"


def read(settings="on_error: continue"):
    return (
        f"{{id: read, type: file.read, connection: files, path: '${{f}}', format: csv, {settings}}}"
    )


async def is_refused_and_fails_if_stored(shop, *steps):
    with pytest.raises(AssertionError, match="if_incomplete: replace"):
        shop.load(*steps)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(
            Findings, "is_stored", property(lambda _: True, lambda *_: None), raising=False
        )
        await shop.run(*steps, state="FAILED")
    assert shop.rows() == [(1, 1), (2, 2), (3, 3)]
    assert (shop.folder / "all.csv").read_text() == "old"


@pytest.fixture(autouse=True)
def old_data(shop):
    shop.sql("INSERT INTO copies VALUES (1, 1), (2, 2), (3, 3)")
    (shop.folder / "a").write_text("id,n\n1,5\n2,5\n")
    (shop.folder / "all.csv").write_text("old")


@pytest.mark.parametrize(
    "steps",
    [
        [read(), ROWS],
        [read(), "{id: ok, type: filter, if: $not($exists($properties.error))}"],
        [read("on_error: continue, output: {into: l}"), "{id: s, type: split, path: $list(l)}"],
    ],
)
async def test_a_table_keeps_its_rows(shop, steps):
    await is_refused_and_fails_if_stored(shop, FILES, *steps, REPLACE)


@pytest.mark.parametrize("write", [[REPLACE], [COMBINE, WRITE]])
async def test_a_caught_read_replaces_nothing(shop, write):
    catch = "{steps: [{id: note, type: log, message: failed}]}"
    caught = f"{{id: safe, type: try, body: [{read('label: x')}], catch: [{catch}]}}"
    await is_refused_and_fails_if_stored(shop, FILES, caught, ROWS, *write)


@pytest.mark.parametrize("write", [[REPLACE], [COMBINE, WRITE]])
async def test_a_read_that_fails_by_default_replaces_nothing(shop, write):
    await shop.run(FILES, read("label: x"), *write, state="FAILED")
    assert shop.rows() == [(1, 1), (2, 2), (3, 3)]
    assert (shop.folder / "all.csv").read_text() == "old"


@pytest.mark.parametrize(
    "steps", [[CHANGES, REPLACE], [CHANGES, COMBINE, WRITE], [CLEAR, CHANGES, INSERT]]
)
async def test_the_rows_of_a_cursor_replace_nothing(shop, steps):
    await is_refused_and_fails_if_stored(shop, *steps)


async def test_the_author_can_accept_the_remaining_rows(shop):
    await shop.run(FILES, read(), ROWS, REPLACE.replace("}", ", if_incomplete: replace}"))
    assert shop.rows() == [(1, 5), (2, 5)]


async def test_a_failed_lookup_leaves_its_row_in_the_list(shop):
    rows = """{id: rows, type: split, path: '[{"id": 7, "f": "a"}, {"id": 8, "f": "b"}]'}"""
    count = "{id: count, type: map, to: {id: id, n: $count(l) + 1}}"
    await shop.run(rows, read("on_error: continue, output: {into: l}"), count, REPLACE)
    assert shop.rows() == [(7, 3), (8, 1)]


async def test_the_author_can_rely_on_a_fallback(shop):
    fallback = (
        "{id: other, type: file.read, connection: files, path: c, format: csv, "
        "when: $exists($properties.error)}"
    )
    (shop.folder / "c").write_text("id,n\n3,5\n")
    await shop.run(FILES, read(), fallback, REPLACE.replace("}", ", if_incomplete: replace}"))
    assert shop.rows() == [(1, 5), (2, 5), (3, 5)]


async def test_a_file_keeps_its_content_unless_the_author_accepts_the_loss(shop):
    steps = FILES, read("on_error: dead_letter"), COMBINE
    await shop.run(*steps, WRITE, state="FAILED")
    assert (shop.folder / "all.csv").read_text() == "old"
    await shop.run(*steps, WRITE.replace("}", ", if_incomplete: replace}"))
    assert (shop.folder / "all.csv").read_text().split() == ["id,n", "1,5", "2,5"]
