"""A read after a list outputs its rows once."""

import sqlite3
from contextlib import closing
from itertools import count

import pytest

from tests.fakes.loads import Load

LIST = "{id: list, type: file.read, connection: files, path: rows.jsonl, format: json_lines}"
SAVE = "{id: save, type: sql.upsert, connection: db, table: t, match: [id]}"
QUERY = "{id: late, type: sql.query, connection: db, statement: SELECT id FROM t WHERE id < 55%s}"
READ = QUERY % ""
WRITE = (
    "{id: all, type: combine}, "
    "{id: write, type: file.write, connection: files, path: late.csv, format: csv, "
    "if_incomplete: replace}"
)


@pytest.fixture
def run(tmp_path):
    async def run(*steps, listed=130, inputs=(), crash_at=0):
        (tmp_path / "rows.jsonl").write_text("".join(f'{{"id": {n}}}\n' for n in range(listed)))
        with closing(sqlite3.connect(tmp_path / "a.db")) as database:
            database.executescript("CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (0)")
        connections = {
            "files": ("file", f"{{root: {tmp_path}}}"),
            "db": ("sql", f"{{url: 'sqlite:///{tmp_path}/a.db'}}"),
        }
        load = Load(f"steps: [{', '.join(steps)}]", connections, *inputs)
        messages = count(1)
        load.die_at(lambda _: next(messages) == crash_at)
        assert (await load.outcome()).state == "COMPLETED"
        return load, len((tmp_path / "late.csv").read_text().splitlines()) - 1

    return run


@pytest.mark.parametrize("listed", [130, 5_000])
async def test_the_rows_are_output_once(run, listed):
    load, rows = await run(LIST, SAVE, READ, WRITE, listed=listed)
    assert (rows, load.warnings) == (55, "")


@pytest.mark.parametrize("crash_at", range(1, 7))
async def test_a_new_owner_outputs_them_once(run, crash_at):
    assert (await run(LIST, SAVE, READ, WRITE, crash_at=crash_at))[1] == 55


async def test_a_loop_repeats_the_read(run):
    loop = f"{{id: each, type: foreach, steps: [{READ}]}}"
    assert (await run(LIST, SAVE, loop, WRITE, listed=3))[1] == 9


@pytest.mark.parametrize("listed", [3, 5_000])
@pytest.mark.parametrize(
    "more", [" AND id < 0, when_empty: pass", ", rows: one, on_error: continue", ", when: 'false'"]
)
async def test_a_read_without_a_result_can_pass_the_whole_list(run, more, listed):
    assert (await run(LIST, SAVE, QUERY % more, WRITE, listed=listed))[1] == listed


async def test_a_failed_read_sends_the_whole_list_to_the_catch(run):
    body, catch = QUERY % ", rows: one", "{steps: [{id: note, type: log, message: a}]}"
    block = f"{{id: both, type: try, body: [{body}], catch: [{catch}]}}"
    assert (await run(LIST, SAVE, block, WRITE, listed=3))[1] == 3


@pytest.mark.parametrize(("listed", "expected"), [(130, 55), (0, 1)])
async def test_a_path_of_its_own_reads_once_even_after_an_empty_list(run, listed, expected):
    paths = f"{{copy: [{LIST}, {SAVE}], report: [{READ}, {WRITE}]}}"
    load, rows = await run(f"{{id: both, type: branch, paths: {paths}}}", listed=listed)
    assert (rows, load.warnings) == (expected, "")


async def test_several_inputs_are_one_list(run):
    assert (await run(READ, WRITE, inputs=[{}] * 2))[1] == 1
