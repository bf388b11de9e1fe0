"""A table ends up with the whole of the last watched file."""

import pytest

from tests.connectors.sql.test_watch_replacements import EXECUTE, REPLACE, job

__all__ = ["job"]
pytestmark = pytest.mark.slow

WATCH = {"type": "file.watch", "connection": "files", "pattern": "ids.csv", "stable_for": "0s"}
WATCH |= {"after": {"completed": {"move": "done/"}, "failed": {"move": "failed/"}}}
INSERT = REPLACE | {"type": "sql.insert"}
CLEAR = EXECUTE | {"statement": "DELETE FROM t", "write_kind": "clear"}
REFRESHES = pytest.mark.parametrize(
    "steps", [[REPLACE], [CLEAR, INSERT]], ids=["replace", "refill"]
)


async def add(job, path, text):
    with (job.folder / path).open("a") as file:
        file.write(text)
    return await job.run(restarts=3)


@REFRESHES
async def test_a_snapshot_that_returns_runs_again_and_its_resend_does_not(job, steps):
    await job.deploy(WATCH, *steps)
    for number in (1, 2, 1, 1):
        assert await add(job, "ids.csv", f"id\n{number}\n") == [number]
    assert len(job.node.started) == 3
    assert not (job.folder / "failed").exists()


@REFRESHES
async def test_a_snapshot_that_grows_after_its_move_replaces_the_table_whole(job, steps):
    await job.deploy(WATCH, *steps)
    assert await add(job, "ids.csv", "id\n1\n2") == [1, 2]
    assert await add(job, "done/ids.csv", "5\n3\n") == [1, 3, 25]


async def test_a_step_that_adds_rows_gets_each_row_once(job):
    await job.deploy(WATCH, INSERT | {"accept_warnings": ["missing_once_per"]})
    await add(job, "ids.csv", "id\n1\n")
    assert await add(job, "done/ids.csv", "2\n") == [-1, 1, 2]
    for text in ("id\n3\n", "id\n4\n", "id\n3\n", "id\n1\n2\n"):
        await add(job, "ids.csv", text)
    assert job.rows() == [-1, 1, 2, 3, 4]
    assert len(list((job.folder / "failed").iterdir())) == 2
