"""In `file.read`, `map`, `aggregate` and `combine`, `on_error` applies to the bad row alone."""

import pytest

from molecule.config import Limits
from tests.fakes.loads import Load

ROWS = [
    {"k": "a", "v": "é"},
    {"k": "b", "v": 2},
    {"v": 3},
    {"k": "a", "v": "4.50"},
    {"k": "c", "v": "z"},
]
pytestmark = pytest.mark.parametrize("limits", [Limits(batch_rows=2), Limits()], ids=["2", "all"])


@pytest.mark.parametrize(
    ("step", "outputs", "rejected"),
    [
        ("aggregate, sum: {s: v}, count: n", {1: {"s": "9.50", "n": 3}}, [0, 4]),
        (
            "aggregate, by: {k: k}, max: {v: v}",
            {at: {"k": None} | ROWS[at] for at in (1, 2, 3, 4)},
            [0],
        ),
        (
            "aggregate, by: {k: k}, to: {v: $sum(v)}",
            {1: ROWS[1], 2: {"k": None, "v": 3}},
            [0, 3, 4],
        ),
        ("combine, by: k", {0: [ROWS[0], ROWS[3]], 1: [ROWS[1]], 4: [ROWS[4]]}, [2]),
        (
            "combine, format: csv, charset: ascii",
            {1: b"k,v\r\nb,2\r\n,3\r\na,4.50\r\nc,z\r\n"},
            [0],
        ),
        (
            "combine, format: csv, charset: ascii, size: 3",
            {1: b"k,v\r\nb,2\r\n,3\r\na,4.50\r\n", 4: b"k,v\r\nc,z\r\n"},
            [0],
        ),
    ],
)
async def test_groups_are_formed_without_the_bad_rows(limits, step, outputs, rejected):
    grouping = f"{{id: g, on_error: dead_letter, type: {step}}}"
    steps = f"steps: [{{id: s, type: split, path: rows}}, {grouping}]"
    outcome = await Load(steps, {}, {"rows": ROWS}, limits=limits).outcome()
    assert [(one.id, one.value) for one in outcome.documents] == [
        (f"0.{at}", value) for at, value in outputs.items()
    ]
    assert sorted(one.id for one, *_ in outcome.dead_letters) == [f"0.{at}" for at in rejected]


@pytest.mark.parametrize("on_error", ["dead_letter", "drop", "fail"])
async def test_an_invalid_line_of_a_file_is_set_aside(limits, tmp_path, on_error):
    (tmp_path / "in.csv").write_text("k,v\na,1\nb,2,3\nc,x\nd,4\ne,5\n")
    steps = f"""steps:
  - {{id: read, type: file.read, connection: files, path: in.csv, format: csv,
     layout: {{kinds: {{v: number}}}}, on_error: {on_error}}}"""
    files = {"files": ("file", f"{{root: {tmp_path}}}")}
    outcome = await Load(steps, files, limits=limits).outcome()
    if on_error == "fail":
        assert "in.csv:3: the row has 3 fields" in outcome.error
        return
    assert [row["v"] for row in outcome.values] == [1, 4, 5]
    places = [(one.value, error.split(": ")[0]) for one, _, error in outcome.dead_letters]
    assert places == [("b,2,3", "in.csv:3"), ("c,x", "in.csv:4:2")] * (on_error == "dead_letter")


@pytest.mark.parametrize(
    "step", ["{%s, on_error: dead_letter}", "{id: each, type: foreach, steps: [{%s}]}"]
)
async def test_on_error_scope_file_reads_all_records_of_a_file_or_none(limits, tmp_path, step):
    (tmp_path / "bad").write_text("k\na\nb,2\n")
    (tmp_path / "good").write_text("k\nc\n")
    read = "id: read, type: file.read, connection: files, path: '${path}', format: csv"
    read += ", on_error_scope: file"
    files = {"files": ("file", f"{{root: {tmp_path}}}")}
    steps = f"options: {{max_failed: 1}}\nsteps: [{step % read}]"
    paths = {"path": "bad"}, {"path": "good"}
    outcome = await Load(steps, files, *paths, limits=limits).outcome()
    assert outcome.values == [{"k": "c"}]
    assert [one.value for one, *_ in outcome.dead_letters] == [{"path": "bad"}]


@pytest.mark.parametrize(
    "setting", ["types: {v: number}", "schema: {properties: {v: {type: number}}}"]
)
async def test_a_mapped_row_that_does_not_fit_is_kept_by_default(limits, setting):
    to = "{k: '$require(k, 0)', v: v}"
    mapping = f"{{id: m, type: map, to: {to}, {setting}}}"
    steps = f"options: {{max_failed: 3}}\nsteps: [{{id: s, type: split, path: rows}}, {mapping}]"
    outcome = await Load(steps, {}, {"rows": ROWS}, limits=limits).outcome()
    assert outcome.values == [{"k": "b", "v": 2}, {"k": "a", "v": 4.5}]
    kept = {one.id: (one.value, error) for one, _, error in outcome.dead_letters}
    assert sorted(kept) == ["0.0", "0.2", "0.4"]
    assert kept["0.4"] == (ROWS[4], 'v: expected a number, got "z"')
