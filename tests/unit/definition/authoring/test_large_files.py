"""Lint warns about steps that would load a large file into memory as one list."""

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.authoring.lint import lint

REGISTRY = discover(extensions=False)
READ = "- {id: r, type: file.read, connection: f, path: a.csv, format: bytes, timeout: 5s%s}\n"
LARGE = READ % ", large: true"
SPLIT = "- {id: s, type: split, format: csv}\n"
EACH = "- {id: e, type: foreach, size: 9%s, steps: [{id: l, type: log, message: a}%s]}\n"
SORT = "- {id: o, type: sort, by: a}\n"
FAILS = "splitting a large file fails at run time unless the next step is a foreach"
GATHERS = "this foreach keeps the output of all iterations over a large file in memory"


def lint_warnings(steps: str) -> list[tuple[int, str]]:
    """Lines, counted from that of the first step as 0, with what is said there."""
    text = f"molecule: 1\nprocess: p\nowner: me\nsteps:\n{steps}"
    files = {"connections/f.yaml": b"connection: f\nconnector: file\n"}
    found = lint({**files, "processes/p.yaml": text.encode()}, REGISTRY, Limits())
    assert found.faults == ()
    return [(one.line - 5, one.what) for one in found.warnings]


def test_a_step_that_needs_the_whole_list_of_a_large_file_is_doubted() -> None:
    assert lint_warnings(LARGE + SPLIT + SORT) == [(1, FAILS)]
    assert lint_warnings(LARGE + SPLIT) == [(1, FAILS)]
    assert lint_warnings(READ % "" + SPLIT + SORT) == []


def test_a_foreach_that_outputs_the_records_of_a_large_file_gets_a_warning() -> None:
    assert lint_warnings(LARGE + SPLIT + EACH % ("", "") + SORT) == [(2, GATHERS)]
    assert lint_warnings(READ % "" + SPLIT + EACH % ("", "") + SORT) == []


@pytest.mark.parametrize("written", [", hand_on: false", ", hand_on: true"])
def test_an_explicit_hand_on_setting_gets_no_warning(written: str) -> None:
    assert lint_warnings(LARGE + SPLIT + EACH % (written, "")) == []


def test_a_foreach_that_aggregates_gets_no_warning() -> None:
    assert (
        lint_warnings(LARGE + SPLIT + EACH % ("", ", {id: t, type: aggregate, count: n}") + SORT)
        == []
    )


def test_steps_inside_a_block_are_checked_once() -> None:
    steps = "".join(f"    {line}\n" for line in (LARGE + SPLIT + SORT).splitlines())
    caught = "  catch: [{steps: [{id: l, type: log, message: a}]}]\n"
    block = f"- id: b\n  type: try\n  each: false\n{caught}  body:\n{steps}"
    assert lint_warnings(block) == [(6, FAILS)]
