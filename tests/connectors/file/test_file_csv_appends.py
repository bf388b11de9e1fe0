"""Appending to a CSV file keeps one header row and the file's order of columns."""

import pytest

from molecule.model.errors import StepError
from tests.connectors.file.test_file import files, perform

APPEND = "{{type: file.write, connection: out, path: a.csv, format: csv, if_exists: append, {}}}"


@pytest.mark.parametrize("charset", ["utf-8", "utf-16", "windows-1252"])
async def test_the_header_is_written_once(tmp_path, charset):
    for value in (
        [],
        {"id": 1, "é": "a"},
        [],
        {"id": 2, "é": "b\nc"},
        {"é": " =d,", "id": 3},
        {"é": "=1"},
    ):
        await perform(tmp_path, APPEND.format(f"charset: {charset}"), value)
    expected = 'id,é\r\n1,a\r\n2,"b\nc"\r\n3," =d,"\r\n,\'=1\r\n'
    assert (tmp_path / "a.csv").read_bytes().decode(charset) == expected
    assert list(files(tmp_path)) == ["a.csv"]


async def test_a_file_from_a_spreadsheet_is_continued(tmp_path):
    (tmp_path / "a.csv").write_bytes(b'\xef\xbb\xbf"name";"id"\r\nAda;1')
    await perform(tmp_path, APPEND.format("layout: {delimiter: ';'}"), {"id": 2, "name": "Kurt"})
    assert (tmp_path / "a.csv").read_bytes() == b'\xef\xbb\xbf"name";"id"\r\nAda;1\r\nKurt;2\r\n'


async def test_a_field_without_a_column_is_refused(tmp_path):
    await perform(tmp_path, APPEND.format(""), {"id": 1})
    with pytest.raises(StepError, match="has no column name"):
        await perform(tmp_path, APPEND.format(""), {"id": 2, "name": "Kurt"})
    assert (tmp_path / "a.csv").read_bytes() == b"id\r\n1\r\n"
    assert list(files(tmp_path)) == ["a.csv"]


async def test_equal_rows_without_a_header_are_all_kept(tmp_path):
    for _ in range(2):
        await perform(tmp_path, APPEND.format("layout: {header: false, columns: [id]}"), {"id": 1})
    assert (tmp_path / "a.csv").read_bytes() == b"1\r\n1\r\n"
