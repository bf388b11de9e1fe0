"""`diff` gives the same changes for long lists, whatever the length of the previous list."""

import json

import pytest

from molecule.component.batches import external_sort
from molecule.engine.control import unpacking
from tests.fakes.loads import Load

READ = "{id: read, type: file.read, connection: files, path: rows.jsonl, format: json_lines}"


@pytest.fixture(autouse=True)
def tiny_batches(monkeypatch):
    monkeypatch.setattr(external_sort, "MEMORY_BYTES_MAX", 50_000)
    monkeypatch.setattr(external_sort, "BATCH_ROWS", 400)


class Source:
    """A file, and the baselines that the cluster keeps between executions."""

    def __init__(self, folder, fields="", before=""):
        self.folder, self.baselines, self.store = folder, {}, {}
        self.steps = f"steps: [{READ}, {before}{{id: changes, type: diff, by: id{fields}}}]"

    def write(self, rows):
        (self.folder / "rows.jsonl").write_text("".join(f"{json.dumps(row)}\n" for row in rows))

    def load(self, rows, **options):
        self.write(rows)
        load = Load(self.steps, {"files": ("file", f"{{root: {self.folder}}}")}, **options)
        load.node.store, load.node.baselines = self.store, self.baselines
        return load

    async def changes(self, rows):
        outcome = await self.load(rows).outcome()
        assert outcome.state == "COMPLETED", outcome.error
        return [(value["change"], value["key"]) for value in outcome.values]


def rows_of(ids, **changed):
    return [{"seen": 0, "id": id_, "n": 2} | changed.get(f"at{id_}", {}) for id_ in ids]


LONG = rows_of(range(1_300, 0, -1))
EDITED = rows_of(
    [9_000, *range(1, 1_200), 5_000], at7={"n": 3}, at8={"n": 2.0}, at9={"seen": 1}, at1={"n": None}
)
SHORT = rows_of([7, 8, 7_000], at7={"n": True})


@pytest.mark.parametrize("fields", ["", ", compare: n"])
async def test_lists_of_any_length_give_the_changes_of_lists_in_memory(
    tmp_path, fields, monkeypatch
):
    monkeypatch.delattr(unpacking, "unpack")
    in_memory, in_batches = Source(tmp_path, fields), Source(tmp_path, fields)
    for rows in (LONG, EDITED, EDITED, SHORT, LONG):
        expected = await in_memory.load(rows, batches=False).outcome()
        outcome = await in_batches.load(rows).outcome()
        assert outcome == expected
        assert json.dumps(outcome.values) == json.dumps(expected.values)


async def test_changes_are_in_list_order_and_removals_in_the_previous_order(tmp_path):
    source = Source(tmp_path)
    await source.changes(LONG)
    assert await source.changes(EDITED) == [
        ("added", "9000"),
        *(("changed", key) for key in "179"),
        ("added", "5000"),
        *(("removed", str(key)) for key in range(1_300, 1_199, -1)),
    ]


@pytest.mark.parametrize(
    ("row", "error"),
    [({"id": 5}, "two documents have the key '5'"), ({"n": 1}, "non-empty string")],
)
async def test_a_bad_key_fails_the_step_and_keeps_the_baseline(tmp_path, row, error):
    source = Source(tmp_path)
    await source.changes(LONG)
    assert error in (await source.load([*LONG, row]).outcome()).error
    assert await source.changes(LONG) == []


async def test_a_long_list_that_lacks_a_failed_document_is_refused(tmp_path):
    check = (
        "{id: check, type: validate, rules: [{name: a, that: id != 5}], on_error: dead_letter}, "
    )
    outcome = await Source(tmp_path, before=check).load(LONG).outcome()
    assert "would wrongly count as removed" in outcome.error


async def test_the_baseline_is_the_list_that_the_last_owner_read(tmp_path):
    source = Source(tmp_path)
    await source.changes(LONG)
    load = source.load(EDITED)

    def is_first_comparison(message):
        if load.node.token > 1 or not load.node.submitted:
            return False
        source.write(LONG[1:])
        return True

    load.die_at(is_first_comparison)
    assert [value["key"] for value in (await load.outcome()).values] == ["1300"]
    assert await source.changes(LONG[1:]) == []


async def test_a_long_baseline_matches_the_mapped_fields_as_it_spells_them(tmp_path):
    mapping = """{id: name, type: map, to: {id: 'id & "-" & suffix', total: n * 1.1}}, """
    stored, mapped = Source(tmp_path), Source(tmp_path, before=mapping)
    numbers = range(1_300)
    await stored.changes([{"id": f"{at}-null", "total": (at + 3) * 1.1} for at in numbers])
    mapped.store, mapped.baselines = stored.store, stored.baselines
    rows = [{"id": at, "suffix": None, "n": at + 3} for at in numbers]
    rows[7]["n"] = 0
    assert await mapped.changes(rows) == [("changed", "7-null")]
    assert await mapped.changes(rows) == []
