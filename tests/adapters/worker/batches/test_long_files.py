"""`combine` and `file.write` write a long list as the same file as an ordinary one."""

import json

import pytest

from molecule.component.batches import external_sort
from molecule.formats.writers import file_sink
from molecule.support.call_timeouts import RollingTimeouts
from tests.fakes.loads import Load, same_with_and_without_batches

ROWS = 1_100
READ = "{id: read, type: file.read, connection: files, path: rows.jsonl, format: json_lines}"
WRITE = "{id: write, type: file.write, connection: files, path: out, format: bytes}"


@pytest.fixture
def files(tmp_path):
    rows = (
        {"id": n, "name": f"é{n % 7}", "price": f"{n}.50", "kind": "a" if n % 9 else ""}
        | ({"late": n / 2} if n > 1_050 else {})
        for n in range(ROWS)
    )
    (tmp_path / "rows.jsonl").write_text("".join(f"{json.dumps(row)}\n" for row in rows))
    return {"files": ("file", f"{{root: {tmp_path}}}")}


@pytest.fixture
def small_parts(monkeypatch):
    monkeypatch.setattr(file_sink, "_IN_MEMORY_BYTES_MAX", 20_000)
    monkeypatch.setattr(file_sink, "_PART_BYTES", 7_000)


def process(*steps):
    return "steps:\n" + "".join(f"  - {step}\n" for step in (READ, *steps))


def combine(settings):
    return f"{{id: rows, type: combine, {settings}}}"


@pytest.mark.parametrize(
    ("settings", "count"),
    [
        ("format: json", 1),
        ("format: json_lines", 1),
        ("format: csv, charset: utf-16", 1),
        ("format: xml, layout: {record: a/b/c}", 1),
        ("format: parquet, layout: {columns: {price: 'DECIMAL(9,2)'}}", 1),
        ("format: csv, by: name", 7),
        ("format: json_lines, by: id % 2 = 0, size: 500", 4),
        ("format: json, size: 1000", 2),
        ("size: 300", 4),
        ("by: name", 7),
        ("format: csv, by: kind", 0),
        ("format: csv, charset: ascii", 0),
        ("format: csv, layout: {columns: [id, name, price, kind]}", 0),
        ("format: xml, layout: {record: row}", 0),
        ("format: parquet, layout: {columns: {price: BIGINT}}", 0),
    ],
)
async def test_combine_treats_a_long_list_like_an_ordinary_one(files, settings, count):
    outcome = await same_with_and_without_batches(process(combine(settings)), files)
    assert (outcome.state, len(outcome.documents)) == ("COMPLETED" if count else "FAILED", count)


@pytest.mark.parametrize("partition_bytes", [1_000, 50_000])
async def test_groups_are_the_same_in_several_partitions(files, monkeypatch, partition_bytes):
    monkeypatch.setattr(external_sort, "MEMORY_BYTES_MAX", partition_bytes)
    steps = process(combine("format: csv, by: 'id < 3 ? id : name'"))
    assert len((await same_with_and_without_batches(steps, files)).documents) == 10


@pytest.mark.usefixtures("small_parts")
async def test_a_large_file_is_stored_in_parts_and_written(files, tmp_path):
    (expected,) = (
        await Load(process(combine("format: json")), files, batches=False).outcome()
    ).values
    (tmp_path / "out").write_bytes(b"x" * 200_000)
    load = Load(process(combine("format: json"), WRITE), files)
    assert (await load.outcome()).state == "COMPLETED"
    assert expected[7_000:14_000] in load.node.store.values()
    assert (tmp_path / "out").read_bytes() == expected
    assert sorted(path.name for path in tmp_path.iterdir()) == ["out", "rows.jsonl"]


async def test_files_that_exceed_memory_together_are_all_stored(files, monkeypatch):
    steps = process(combine("format: json, size: 550"))
    expected = (await Load(steps, files).outcome()).values
    monkeypatch.setattr(file_sink, "_IN_MEMORY_BYTES_MAX", 40_000)
    load = Load(steps, files)
    assert [one["size_bytes"] for one in (await load.outcome()).values] == list(map(len, expected))
    assert set(expected) <= set(load.node.store.values())


@pytest.mark.usefixtures("small_parts")
@pytest.mark.parametrize(
    ("steps", "message"),
    [
        ([WRITE.replace("bytes", "json")], "`combine` step first"),
        ([combine("format: json, size: 550"), WRITE], "different content at this path"),
    ],
)
async def test_a_file_that_cannot_be_written_names_the_fix(files, tmp_path, steps, message):
    outcome = await Load(process(*steps), files).outcome()
    assert outcome.state == "FAILED"
    assert message in outcome.error
    assert not (tmp_path / "out").exists()


@pytest.mark.usefixtures("small_parts")
@pytest.mark.parametrize(
    ("read", "write", "extended"),
    [("", "", 2), (", timeout: 30s", "", 1), ("", ", timeout: 30s", 1), ("", ", effect: once", 1)],
)
async def test_progress_extends_only_a_default_timeout(files, monkeypatch, read, write, extended):
    restarted = {}
    monkeypatch.setattr(RollingTimeouts, "restart", lambda self: restarted.setdefault(self, True))
    steps = f"steps: [{READ[:-1]}{read}}}, {combine('format: json')}, {WRITE[:-1]}{write}}}]"
    assert ((await Load(steps, files).outcome()).state, len(restarted)) == ("COMPLETED", extended)
