"""Histories that `molecule chaos run` wrote in release 0.2.0 give the same results today.

The code of that release wrote the histories and reports in `release_0_2_0/`. Do not edit them.
"""

import json
from pathlib import Path
from typing import Any

import pytest

from molecule.chaos.checks.checker import check_history
from molecule.chaos.history.files import parse_history, read_history, to_line
from molecule.chaos.history.validation import BrokenHistory
from molecule.chaos.report.report_data import build_report_data

FIXTURES = Path(__file__).with_name("release_0_2_0")
NAMES = ("kept", "broken", "killed")
VIOLATIONS = {
    "key k6 was refused as if": ("an unchanged request was rejected as a key conflict", "k6"),
    "key k4 has more than one execution": ("a key has more than one execution", "k4"),
    "key k5 was acknowledged, and": ("a key no longer maps to its execution", "k5"),
    "key k6 was refused, and e-k6": ("a rejected submission exists", "e-k6"),
    "e-k1 (key k1) was acknowledged and is not known": (
        "an acknowledged submission is lost",
        "e-k1",
    ),
    "e-k2 is stuck": ("no terminal state", "e-k2"),
    "e-k3 ended in more than one state": ("two terminal states", "e-k3"),
    "https://b accepted 12": ("the conservation counters do not add up", "https://b"),
    "fault 1 (kill n1): the victim did not come back": ("a victim did not recover", "n1"),
    "node n2 is down": ("a node is down after the last fault", "n2"),
}
"""The start of each old message, with today's rule and the first ID that it names."""


def old_report(name: str) -> dict[str, Any]:
    report: dict[str, Any] = json.loads((FIXTURES / f"{name}.report.json").read_text("utf-8"))
    return report


@pytest.mark.parametrize("name", NAMES)
def test_the_report_is_the_same_except_for_its_wording(name: str) -> None:
    history = read_history(FIXTURES / f"{name}.jsonl")
    new, old = build_report_data(history, check_history(history)), old_report(name)

    for messages in ("violations", "lacks"):
        assert len(new.pop(messages)) == len(old.pop(messages))
    assert {name: new[name] for name in old} == old
    assert new["effects"] == []


def test_the_same_violations_are_found() -> None:
    expected = [
        next(now for start, now in VIOLATIONS.items() if message.startswith(start))
        for message in old_report("broken")["violations"]
    ]

    found = check_history(read_history(FIXTURES / "broken.jsonl")).violations

    assert sorted((one.rule, one.ids[0]) for one in found) == sorted(expected)


@pytest.mark.parametrize("name", NAMES)
def test_a_converted_history_is_written_in_the_current_format(name: str) -> None:
    history = read_history(FIXTURES / f"{name}.jsonl")
    lines = [to_line(record) for record in history.records]

    assert json.loads(lines[0])["format"] == 3
    assert parse_history(lines).records == history.records


@pytest.mark.parametrize(
    "line", ["[]", "{", '{"kind": "invoked"}', '{"kind": "ending", "state": null}', '{"kind": []}']
)
def test_a_damaged_old_history_is_rejected_at_its_line(line: str) -> None:
    header = (FIXTURES / "kept.jsonl").read_text("utf-8").splitlines(keepends=True)[0]

    with pytest.raises(BrokenHistory, match=r"^line 2: "):
        parse_history([header, f"{line}\n"])
