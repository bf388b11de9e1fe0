"""Lint warnings about settings that matter once a step receives several documents."""

import pytest

from tests.unit.definition.authoring.test_lint import lint_warnings


@pytest.mark.parametrize(
    ("more", "after", "count"),
    [("", ", {id: l, type: log, message: a}", 1), ("", "", 0)]
    + [
        (f", keep_order: {keep}", ", {id: l, type: log, message: a}", 0)
        for keep in ("true", "false")
    ],
)
def test_a_sort_whose_order_is_lost_must_set_keep_order(more, after, count):
    sort = f"{{id: s, type: sort, by: amount{more}}}"
    found = lint_warnings(f"- {{id: d, type: decision, if: amount > 0, then: [{sort}{after}]}}")
    assert sum("`keep_order: true`" in one for one in found) == count
