"""Format the differences between two sets of text files as a unified diff."""

import bisect
import difflib
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

_EXACT_LINES_MAX: Final = 2_000
"""The longest file that `difflib` matches. Its time is quadratic: minutes for a large table."""


def of_file(path: str, before: str | None, after: str | None, names: tuple[str, str]) -> str:
    """Return the diff of one file. None means that the file is absent on that side."""
    labels = [
        f"{name}/{path}" if text is not None else "/dev/null"
        for name, text in zip(names, (before, after), strict=True)
    ]
    # Split only on line feeds. Other Unicode line breaks may be part of the text.
    old, new = (re.findall(r"[^\n]*\n|[^\n]+", text or "") for text in (before, after))
    is_long = max(len(old), len(new)) > _EXACT_LINES_MAX
    lines = (
        _long_diff(old, new, labels)
        if is_long
        else difflib.unified_diff(old, new, labels[0], labels[1])
    )
    return "".join(
        line if line.endswith("\n") else f"{line}\n\\ No newline at end of file\n" for line in lines
    )


def of_files(before: Mapping[str, str], after: Mapping[str, str]) -> str:
    """Return the diffs of all files that differ, by path."""
    return "".join(
        of_file(path, before.get(path), after.get(path), ("before", "after"))
        for path in sorted(before.keys() | after.keys())
        if before.get(path) != after.get(path)
    )


def replacements(old: Sequence[str], new: Sequence[str]) -> list[tuple[int, int, Sequence[str]]]:
    """Return each range of the old lines that differs, with the lines that replace it."""
    return [
        (start, end, new[new_start:new_end])
        for kind, start, end, new_start, new_end in _PatienceMatcher(old, new).get_opcodes()
        if kind != "equal"
    ]


def _long_diff(old: Sequence[str], new: Sequence[str], labels: Sequence[str]) -> Iterator[str]:
    for number, hunk in enumerate(_PatienceMatcher(old, new).get_grouped_opcodes()):
        if not number:
            yield from (f"--- {labels[0]}\n", f"+++ {labels[1]}\n")
        yield f"@@ -{_range(hunk[0][1], hunk[-1][2])} +{_range(hunk[0][3], hunk[-1][4])} @@\n"
        for kind, old_start, old_end, new_start, new_end in hunk:
            prefix = " " if kind == "equal" else "-"
            yield from (prefix + line for line in old[old_start:old_end])
            if kind != "equal":
                yield from ("+" + line for line in new[new_start:new_end])


def _range(start: int, end: int) -> str:
    return f"{start + (end > start)},{end - start}"


class _PatienceMatcher(difflib.SequenceMatcher[str]):
    """Matches unique lines and the equal lines around them, in O(n log n) time."""

    def __init__(self, old: Sequence[str], new: Sequence[str]) -> None:
        super().__init__()
        self._old, self._new = old, new

    def get_matching_blocks(self) -> list[difflib.Match]:
        old, new = self._old, self._new
        blocks, old_end, new_end = [], 0, 0
        for old_at, new_at in [(0, 0), *_anchors(old, new), (len(old), len(new))]:
            if old_at < old_end or new_at < new_end:
                continue
            i, j = old_at, new_at
            while i > old_end and j > new_end and old[i - 1] == new[j - 1]:
                i, j = i - 1, j - 1
            old_end, new_end = old_at, new_at
            while old_end < len(old) and new_end < len(new) and old[old_end] == new[new_end]:
                old_end, new_end = old_end + 1, new_end + 1
            blocks.append(difflib.Match(i, j, old_end - i))
        return [*(block for block in blocks if block.size), difflib.Match(len(old), len(new), 0)]


def _anchors(old: Sequence[str], new: Sequence[str]) -> list[tuple[int, int]]:
    """Return the positions of the longest sequence of unique lines that both sides have."""
    old_counts, new_counts = Counter(old), Counter(new)
    in_old = {line: at for at, line in enumerate(old) if old_counts[line] == new_counts[line] == 1}
    ends: list[tuple[int, int]] = []  # The last anchor of the best sequence of each length.
    previous: dict[tuple[int, int], tuple[int, int] | None] = {}
    for anchor in ((in_old[line], at) for at, line in enumerate(new) if line in in_old):
        length = bisect.bisect_left(ends, anchor)
        previous[anchor] = ends[length - 1] if length else None
        ends[length : length + 1] = [anchor]
    anchors, last = [], ends[-1] if ends else None
    while last is not None:
        anchors.append(last)
        last = previous[last]
    return anchors[::-1]
