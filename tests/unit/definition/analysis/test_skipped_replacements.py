"""Lint names an `if_empty: clear` that has no effect, and runs warn only about unusual lists."""

import pytest

from molecule.definition.syntax.findings import OptionalAdvisory
from tests.unit.definition.analysis.test_extents import ALL, WATCH, parsed

MANUAL, READ = "{type: manual}", f"{{{ALL}}}"
FILE_WATCH = (
    "{type: file.watch, connection: inbox, pattern: '*.csv', "
    "after: {completed: {move: done/}, failed: {move: failed/}}}"
)
WRITE = "{id: store, type: sql.replace, connection: db, table: t, %s}"


@pytest.mark.parametrize(
    ("settings", "is_warned"),
    [
        ("where: {month: month}, if_empty: clear", True),
        ("where: {month: month, shop: $trigger.shop}, if_empty: clear", True),
        ("where: {month: month}, values: {n: n}, if_empty: clear", True),
        ("where: {month: '$substring($trigger.day, 0, 7)'}, if_empty: clear", False),
        ("where: {month: $trigger.month}, if_empty: clear", False),
        ("where: {month: month}, values: lines, if_empty: clear", False),
        ("where: {month: month}, if_empty: fail", False),
        ("where: {month: month}", False),
        ("if_empty: clear", False),
    ],
)
def test_lint_warns_about_a_clear_without_effect(settings, is_warned):
    result = parsed(MANUAL, READ, WRITE % settings)
    assert not result.findings
    warnings = [one for one in result.warnings if one.code == "skipped_replacement"]
    assert len(warnings) == is_warned
    assert all(isinstance(one, OptionalAdvisory) and "`$trigger`" in one.hint for one in warnings)


@pytest.mark.parametrize(
    ("trigger", "read", "may_warn"),
    [
        (MANUAL, READ, True),
        (WATCH, READ, False),
        (FILE_WATCH, READ, False),
    ],
)
def test_an_empty_list_is_normal_after_a_cursor_or_a_watch(trigger, read, may_warn):
    result = parsed(trigger, read, WRITE % "where: {month: month}")
    assert not result.findings
    assert ("store" in result.definition.empty_replacements) is may_warn
