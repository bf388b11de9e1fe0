"""Each command of the tutorial produces the output that the page shows."""

import re
from pathlib import Path

from tests.cluster import tutorial


def _labels(text: str) -> set[str]:
    """Return the row labels and field names. Values are ignored because they vary."""
    found = re.findall(r"^[a-z][a-z_ -]*?(?=  |$)|\b[a-z_]+(?==)", text, re.MULTILINE)
    return set(found) - {"hint", "not_chosen"}  # printed only in some runs


def test_the_tutorial_prints_the_output_that_it_shows(tmp_path: Path) -> None:
    page = tutorial.PAGE.read_text("utf-8")
    missing, greeted = {}, ""
    for block, script, output in tutorial.run_blocks(page, tmp_path, relaxed_timing=True):
        if gone := _labels(block["output"] or "") - _labels(output):
            missing[script] = (gone, output)
        if "cat greeted.txt" in script:
            greeted = output
    assert not missing
    guests = greeted.splitlines()
    assert len(set(guests)) == 8
    assert len(guests) <= 9, "only the greeting under way may be repeated"
