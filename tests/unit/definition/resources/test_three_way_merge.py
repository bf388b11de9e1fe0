"""The rule by which two authors' changes combine."""

import pytest

from molecule.config import Limits
from molecule.definition.resources import settings_tree
from molecule.definition.resources.lookup_tables import read_table
from molecule.definition.resources.three_way_merge import Contents, merge
from molecule.definition.syntax.findings import Findings


def merged(path, *texts):
    result = merge(*(Contents({path: text}) for text in texts))
    return [each.part for each in result.conflicts] or result.contents.files[path]


@pytest.mark.parametrize(
    ("base", "mine", "theirs", "expected"),
    [
        ("a\nb\n", "A\nb\n", "a\nB\n", "A\nB\n"),
        ("a\nb\n", "\ufeffA\r\nb\r\n", "a\nB\n", "A\nB\n"),
        ("a\nb\n", "A\nB\n", "a\nB\n", "A\nB\n"),
        ("a\nb\nc\n", "b\nc\n", "a\nb\nc\nd\n", "b\nc\nd\n"),
        ("a\nb\n", "a\nb\nc\n", "a\nB", "a\nB\nc\n"),
        ("a\nb\n", "a\nx\n", "a\ny\n", ["line 2"]),
        ("a\n", "a\nx\n", "a\ny\n", ["line 2"]),
        ("a\nb\n", "a\n", "a\nb\n  field\n", ["line 2"]),
    ],
)
def test_files_merge_by_line(base, mine, theirs, expected):
    assert merged("processes/p.yaml", base, mine, theirs) == expected


def test_tables_merge_by_key_whatever_their_order_and_delimiter():
    mine, theirs = "sep=;\r\nk;v\r\nb;2\r\na;1,5\r\n", 'k,v\na,1\nb,2\n007,"x;\ny"\n'
    text = merged("tables/t.csv", "k,v\na,1\nb,2\n", mine, theirs)
    rows = read_table("t", text.encode(), Findings("", limit=1)).rows
    assert {key: row["v"] for key, row in rows.items()} == {"a": "1,5", "b": "2", "007": "x;\ny"}


def test_a_new_column_conflicts_with_a_new_row():
    assert merged("tables/t.csv", "k,v\na,1\n", "k,v,w\na,1,2\n", "k,v\na,1\nb,2\n") == [""]


def test_test_cases_that_both_sides_append_are_both_kept():
    base, mine, theirs = "cases:\n", "  - name: a\n", "  - name: b\n"
    assert merged("tests/p.yaml", base, base + mine, base + theirs) == base + theirs + mine


def test_two_new_connections_of_one_name_are_not_mixed():
    sides = (Contents({}, {"connections": {"db": own}}) for own in ({"url": "a"}, {"user": "b"}))
    assert [each.name for each in merge(Contents(), *sides).conflicts] == ["connections.db"]


def test_a_rewritten_environment_file_keeps_codes_and_switches():
    file = b"values: {a: 0100}\nconnections: {c: {headers: {V: 1.10}}}\ndraft_writes: off\n"
    rewritten = settings_tree.to_file("dev", settings_tree.of_file(file, Limits()))
    assert settings_tree.of_file(rewritten, Limits()) == {
        "values": {"a": "0100"},
        "connections": {"c": {"headers": {"V": "1.10"}}},
        "draft_writes": False,
    }
