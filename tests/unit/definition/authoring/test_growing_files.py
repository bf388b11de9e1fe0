"""Lint suggests `if_grown` where a grown file would repeat `once` effects."""

import pytest

from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from tests.unit.definition.authoring.test_overwritten_files import FILES, REGISTRY, WATCH


@pytest.mark.parametrize(
    ("per", "effect", "expected"),
    [
        ("event", "once", 1),
        ("event", "idempotent", 0),
        ("document", "once", 0),
        ("event\n  if_grown: all_records", "once", 0),
    ],
)
def test_the_field_is_suggested_only_where_it_matters(per, effect, expected):
    step = f"{{id: d, type: file.delete, connection: f, timeout: 5s, path: a, effect: {effect}}}"
    head = "molecule: 2\nprocess: p\nowner: me\naccept_warnings: [missing_once_per]\n"
    text = f"{head}{WATCH % per}steps: [{step}]"
    result = lint({**FILES, "processes/p.yaml": text.encode()}, REGISTRY, Limits())
    assert result.faults == ()
    assert sum("if_grown" in one.hint for one in result.suggestions) == expected
