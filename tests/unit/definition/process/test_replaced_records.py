"""A webhook that saves one record does not replace the rows of all the others."""

import pytest

from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from tests.connectors.consuming import REGISTRY

SAVE = "{id: order, type: sql.upsert, connection: db, table: orders, match: [id]}"
LINES = "{id: lines, type: sql.replace, connection: db, table: lines, values: lines%s}"
QUERY = "{id: all, type: sql.query, connection: db, statement: SELECT 1}"


def problems(*steps, is_stored=False):
    head = "molecule: 2\nprocess: p\ntrigger: {type: http.listen, method: POST, path: /p}\n"
    text = f"{head}steps: [{', '.join(steps)}]".encode()
    result = parse_process(text, "p.yaml", REGISTRY, Limits(), is_stored=is_stored)
    return [one.what for one in result.findings]


@pytest.mark.parametrize("steps", [(SAVE, LINES % ""), (LINES % "", SAVE)])
def test_lines_without_their_order_are_refused_but_a_stored_version_opens(steps):
    (problem,) = problems(*steps)
    assert "would delete the rows of all other records" in problem
    assert problems(*steps, is_stored=True) == []


@pytest.mark.parametrize(
    "steps",
    [
        (SAVE, LINES % ", where: {order_id: id}"),
        (SAVE, LINES % ", if_incomplete: replace"),
        (SAVE, QUERY, LINES % ""),
        (LINES % "",),
    ],
)
def test_a_replacement_with_all_its_rows_is_accepted(steps):
    assert problems(*steps) == []
