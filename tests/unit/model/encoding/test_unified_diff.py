"""Diffs of long files, which `difflib` would take minutes to match."""

import difflib
import random
import re

from molecule.model.encoding import unified_diff


def patched(old, diff):
    """Return the lines that result from applying a diff."""
    result, at = [], 0
    for line in diff.splitlines(keepends=True)[2:]:
        if hunk := re.match(r"@@ -(\d+),(\d+)", line):
            start = int(hunk[1]) - bool(int(hunk[2]))
            result, at = result + old[at:start], start
            continue
        if line[0] != "+":
            assert old[at] == line[1:]
            at += 1
        if line[0] != "-":
            result.append(line[1:])
    return result + old[at:]


def test_a_long_table_shows_only_its_changed_rows(monkeypatch):
    monkeypatch.delattr(difflib.SequenceMatcher, "find_longest_match")
    old = [f"sku{number},1\n" for number in range(5_000)]
    new = [row.replace("0,1", "0,2") for row in old[1:]] + old[:1]

    diff = unified_diff.of_files({"t.csv": "".join(old)}, {"t.csv": "".join(new)})

    assert patched(old, diff) == new
    assert diff.count("\n-sku") == diff.count("\n+sku") == 500


def test_the_diff_for_long_files_is_correct_with_repeated_lines(monkeypatch):
    monkeypatch.setattr(unified_diff, "_EXACT_LINES_MAX", 0)
    chance = random.Random(1)
    for _ in range(300):
        old, new = ([f"{chance.randrange(9)}\n" for _ in range(chance.randrange(14))] for _ in "ab")

        diff = unified_diff.of_files({"a": "".join(old)}, {"a": "".join(new)})

        assert patched(old, diff) == new
