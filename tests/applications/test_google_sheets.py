"""The steps of the Google Sheets profile, which has no record types."""

import pytest

from tests.applications.added_profile import AddedProfile
from tests.applications.peers.google_sheets import GoogleSheets

pytestmark = pytest.mark.slow
SHEET = "Ada's stock 1/2!"


@pytest.fixture
async def profile(tmp_path):
    peer = GoogleSheets()
    async with peer.running(tmp_path):
        yield AddedProfile("google-sheets", peer)


@pytest.mark.parametrize(
    ("rows", "expected"),
    [
        ([], []),
        ([["sku", "count"]], []),
        ([["sku"], ["007"]], [{"sku": "007"}]),
        ([["sku"], ["a"], [], ["b"]], [{"sku": "a"}, {"sku": "b"}]),
        ([["sku", 2026], ["a"]], [{"sku": "a", "2026": None}]),
        ([["a", "b"], ["", 0], [False]], [{"a": None, "b": 0}, {"a": False, "b": None}]),
        ([["", "b"], [1, 2.5, 3]], [{"column_1": 1, "b": 2.5, "column_3": 3}]),
        ([[], ["a"]], [{"column_1": "a"}]),
    ],
)
async def test_rows_are_named_by_the_header(profile, rows, expected):
    profile.peer.sheets[SHEET] = rows
    assert await profile.run("read_rows", sheet=SHEET) == expected


async def test_a_large_sheet_is_read_whole(profile):
    names = [f"c{n}" for n in range(10)]
    rows = [[n] * 10 for n in range(2_000)]
    profile.peer.sheets[SHEET] = [names, *rows]
    read = await profile.run("read_rows", sheet=SHEET)
    assert read == [dict(zip(names, row, strict=True)) for row in rows]


async def test_two_columns_with_one_name_fail(profile):
    profile.peer.sheets[SHEET] = [["sku", "sku"], ["a", "b"]]
    outcome = await profile.load([profile.step("read_rows", sheet=SHEET)], {}).outcome()
    assert outcome.state == "FAILED"
    assert "the same name" in str(outcome.error)


async def test_appended_text_is_no_formula_and_overwrites_nothing(profile):
    sheet = profile.peer.sheets[SHEET] = [["a", "b", "c"], [], ["a note"]]
    rows = [["${text}", "${absent}", 3], ["007", True]]
    await profile.run("append_rows", {"text": "=1+1", "absent": None}, sheet=SHEET, rows=rows)
    assert sheet == [["a", "b", "c"], ["=1+1", "", 3], ["007", True], [], ["a note"]]


@pytest.mark.parametrize(
    ("rows", "expected"),
    [
        ([["=A1"]], [[1, "=A1", 3], [4, 5, 6]]),
        ([[None, 0]], [[1, "", 0], [4, 5, 6]]),
        ([["x"], [None]], [[1, "x", 3], [4, "", 6]]),
        ([[], [False, "y"]], [[1, 2, 3], [4, False, "y"]]),
    ],
)
async def test_a_range_is_overwritten(profile, rows, expected):
    sheet = profile.peer.sheets["Report"] = [[1, 2, 3], [4, 5, 6]]
    await profile.run("write_range", {"rows": rows}, range="Report!B1:C2", rows="${rows}")
    assert sheet == expected
    (read,) = await profile.run("read_range", range="Report!A1:C2")
    assert read["values"] == expected


@pytest.mark.parametrize(
    "step", [("write_range", "range", "A1"), ("append_rows", "sheet", "Sheet1")]
)
async def test_a_flat_list_is_not_written_as_a_column(profile, step):
    call = profile.step(step[0], **{step[1]: step[2]}, rows="${rows}")
    outcome = await profile.load([call], {"rows": ["a", "b"]}).outcome()
    assert (outcome.state, profile.peer.sheets["Sheet1"]) == ("FAILED", [])
