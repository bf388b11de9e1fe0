"""A bookmark does not pass skipped rows, by whichever route its value reaches the read."""

from functools import partial

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from tests.adapters.worker.progress.test_undelivered_rows import READ, WRITE, caught

HEAD = "variables: {last: {initial: 0, persist: true}}"
MARK = "{id: mark, type: variable.set, set: {last: id}}"
GET = """{id: get, type: table.get, table: marks, key: '"orders"', missing: "null",
    output: {into: saved}}, {id: start, type: map, to: {since: 'saved ? saved : 0'}}"""
PUT = """{id: put, type: table.put, table: marks, key: '"orders"', value: '${id}'}"""


def query(value):
    return READ[:-1] + f" WHERE id > :last, parameters: {{last: {value}}}}}"


def copied(kind, field, value):
    return f"{{id: copy, type: {kind}, {field}: {{since: $variables.last}}}}", query(value), MARK


ROUTES = {
    "field": copied("map", "to", "since"),
    "property": copied("set", "set", "$properties.since"),
    "variable": copied("variable.set", "set", "$variables.since"),
    "filter": (READ, "{id: new, type: filter, if: id > $variables.last}", MARK),
    "table": (GET, query("since"), PUT),
}


@pytest.mark.parametrize("route", ROUTES)
async def test_the_bookmark_moves_only_once_its_rows_are_written(shop, route):
    *reading, saving = ROUTES[route]
    steps = (*reading, caught(WRITE), saving)
    shop.sql("ALTER TABLE copies RENAME TO away")
    await shop.run(*steps, head=HEAD)
    shop.sql("ALTER TABLE away RENAME TO copies")
    await shop.run(*steps, head=HEAD)
    assert shop.rows() == shop.rows("orders")
    assert (await shop.run(*steps, head=HEAD)).result.values == []


@pytest.mark.parametrize(
    ("steps", "refused"),
    [
        ((GET, query("since"), PUT, WRITE), ["put"]),
        ((GET, query("since"), PUT[:-1] + ", accept_warnings: [early_bookmark]}", WRITE), []),
        ((GET, query("since"), WRITE, PUT), []),
        ((GET, READ, PUT, WRITE), []),
    ],
)
def test_a_load_that_would_lose_rows_is_refused(steps, refused):
    text = f"molecule: 2\nprocess: load\nsteps: [{', '.join(steps)}]".encode()
    parse = partial(parse_process, text, "load.yaml", discover(extensions=False), Limits())
    assert [one.where for one in parse().warnings if one.code == "early_bookmark"] == refused
    assert parse(is_stored=True).definition is not None
