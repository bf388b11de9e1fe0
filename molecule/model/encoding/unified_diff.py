"""Format the differences between two sets of text files as a unified diff."""

import difflib
import re
from collections.abc import Mapping


def of_file(path: str, before: str | None, after: str | None, names: tuple[str, str]) -> str:
    """Return the diff of one file. None means that the file is absent on that side."""
    labels = [
        f"{name}/{path}" if text is not None else "/dev/null"
        for name, text in zip(names, (before, after), strict=True)
    ]
    # Split only on line feeds. Other Unicode line breaks may be part of the text.
    old, new = (re.findall(r"[^\n]*\n|[^\n]+", text or "") for text in (before, after))
    return "".join(
        line if line.endswith("\n") else f"{line}\n\\ No newline at end of file\n"
        for line in difflib.unified_diff(old, new, labels[0], labels[1])
    )


def of_files(before: Mapping[str, str], after: Mapping[str, str]) -> str:
    """Return the diffs of all files that differ, by path."""
    return "".join(
        of_file(path, before.get(path), after.get(path), ("before", "after"))
        for path in sorted(before.keys() | after.keys())
        if before.get(path) != after.get(path)
    )
