"""The SQL of the complete examples runs against the tables that come with them."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest
import yaml

from tests.unit.rehearsal.test_examples import WHOLE


def steps_of(node: Any) -> Iterator[dict[str, Any]]:
    """Every step on a database, also those inside of others."""
    if isinstance(node, dict):
        if str(node.get("type", "")).startswith("sql."):
            yield node
        for inner in node.values():
            yield from steps_of(inner)
    elif isinstance(node, list):
        for inner in node:
            yield from steps_of(inner)


STEPS = [
    pytest.param(step, id=f"{path.removeprefix('processes/')}:{step['id']}")
    for path, content in WHOLE.items()
    if path.startswith("processes/")
    for step in steps_of(yaml.safe_load(content))
]


@pytest.mark.parametrize("step", STEPS)
def test_a_step_finds_the_tables_and_columns_that_it_names(step: dict[str, Any]) -> None:
    with closing(sqlite3.connect(":memory:")) as database:
        database.executescript(WHOLE[f"databases/{step['connection']}.sql"].decode())
        if "statement" in step:
            database.execute(step["statement"], dict.fromkeys(step.get("parameters", {})))
            return
        named = {*step.get("match", []), *step.get("returning", "").split()}
        if isinstance(step["values"], dict):
            named |= step["values"].keys()
        columns = {row[1] for row in database.execute(f"PRAGMA table_info({step['table']})")}
        assert columns
        assert named <= columns
