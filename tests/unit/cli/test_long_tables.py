"""A long table is printed without Rich's layout, and looks the same."""

from molecule.cli.client import output


def test_a_long_table_looks_like_a_short_one(capsys, monkeypatch):
    rows = [{"process": "p" * number, "trigger": "on", "failures": number} for number in (1, 9, 20)]
    columns = ("process", "failures", "trigger")
    output.print_table(rows, columns)
    expected = capsys.readouterr().out
    monkeypatch.setattr(output, "_LAID_OUT_ROWS_MAX", 2)
    monkeypatch.delattr("rich.table.Table.add_row")
    output.print_table(rows, columns)
    assert capsys.readouterr().out == expected
