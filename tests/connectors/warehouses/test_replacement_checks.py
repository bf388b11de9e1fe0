"""Processes in which a replacement would leave the wrong rows."""

import pytest

from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from tests.connectors.warehouses import memory

READ = "{id: read, type: delta.read, connection: c, table: source}"
REPLACE = "{id: load, type: delta.write, connection: c, table: t, mode: replace}"
WATCH = (
    "{type: file.watch, connection: f, pattern: a.csv, format: csv, per: %s, "
    "after: {completed: {move: done/}, failed: {move: failed/}}}"
)
TRY = "{id: t, type: try, body: [%s], catch: [{steps: [{id: l, type: log, message: m}]}]}"


def parsed(steps, trigger="{type: manual}"):
    text = f"molecule: 2\nprocess: p\ntrigger: {trigger}\nsteps: [{steps}]"
    return parse_process(text.encode(), "p.yaml", memory.registry(), Limits())


@pytest.mark.parametrize(
    "trigger",
    [
        WATCH % "document",
        "{type: sql.cdc, connection: db, publication: p, slot: s}",
        "{type: queue, queue: q, per: batch}",
        "{type: odata.watch, connection: o, entity_set: Orders}",
    ],
)
def test_a_part_of_the_rows_cannot_replace_a_table(trigger):
    assert "would remove all other rows" in str(parsed(REPLACE, trigger).findings)
    assert not parsed(f"{READ}, {REPLACE}", trigger).findings


def test_a_whole_file_or_message_can_replace_a_table():
    assert not parsed(REPLACE, "{type: queue, queue: q}").findings
    assert not parsed(REPLACE, WATCH % "event").findings


@pytest.mark.parametrize("outer", ["%s", TRY.replace("id: ", "id: outer_")])
def test_a_try_that_an_empty_list_would_skip_is_refused(outer):
    skipped = outer % f"{READ}, {TRY % REPLACE}"
    assert "would leave the old rows" in str(parsed(skipped).findings)
    assert not parsed(skipped.replace("id: t,", "id: t, when_empty: fail,")).findings
    assert not parsed(outer % (TRY % f"{READ}, {REPLACE}")).findings


def test_a_conditional_replacement_gets_a_warning():
    handler = "{id: t, type: try, body: [{id: l, type: log, message: m}], catch: [{steps: [%s]}]}"
    result = parsed(f"{READ}, {handler % REPLACE}")
    assert not result.findings
    assert "would leave the old rows" in str(result.warnings)
