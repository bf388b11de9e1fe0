"""A replacement knows its target without rows, or its author confirms that absent ones stay."""

import pytest

from tests.unit.definition.analysis.test_extents import ALL, LOOKUP, parsed

MANUAL, READ = "{type: manual}", f"{{{ALL}}}"
QUEUE = "{type: queue, queue: q}"
SPLIT = "{id: lines, type: split, path: lines}"
FILE_WATCH = (
    "{type: file.watch, connection: inbox, pattern: a.csv, format: csv, "
    "after: {completed: {move: done/}, failed: {move: failed/}}}"
)
WRITE = "{id: store, type: sql.replace, connection: db, table: t, %s}"
TABLES = "{id: store, type: sql.write, connection: db, mode: replace, %s}"


@pytest.mark.parametrize(
    ("write", "is_refused"),
    [
        (WRITE % "where: {month: month}", True),
        (WRITE % "where: {month: month}, if_empty: clear", True),
        (WRITE % "where: {month: month}, if_empty: fail", True),
        (WRITE % "where: {month: month, shop: $trigger.shop}", True),
        (WRITE % "where: {month: $properties.month}", True),
        (WRITE % "where: {month: month}, if_empty: keep", False),
        (WRITE % "where: {month: month}, children: lines", False),
        (WRITE % "where: {month: '$substring($trigger.day, 0, 7)'}", False),
        (WRITE % "where: {month: $parent.month}", False),
        (WRITE % "if_empty: clear", False),
        (TABLES % "table: 't${month}'", True),
        (TABLES % "table: 't${month}', if_empty: keep", False),
        (TABLES % "table: 't${$trigger.month}'", False),
    ],
)
def test_a_target_from_the_rows_needs_a_confirmation(write, is_refused):
    findings = parsed(MANUAL, READ, write).findings
    assert ["add `if_empty: keep`" in one.hint for one in findings] == [True] * is_refused
    assert parsed(MANUAL, READ, write, is_stored=True).definition


@pytest.mark.parametrize(
    ("trigger", "steps", "is_refused"),
    [
        (QUEUE, "", False),
        (QUEUE, LOOKUP, False),
        (QUEUE, SPLIT, True),
        (FILE_WATCH, "", True),
        (MANUAL, "", True),
    ],
)
def test_a_single_record_names_its_own_parent(trigger, steps, is_refused):
    findings = parsed(trigger, steps, WRITE % "where: {id: id}").findings
    assert ["`where` reads the rows" in one.what for one in findings] == [True] * is_refused


def test_a_table_with_a_fixed_name_has_nothing_to_confirm():
    assert "applies only with" in str(parsed(MANUAL, TABLES % "table: t, if_empty: keep").findings)
