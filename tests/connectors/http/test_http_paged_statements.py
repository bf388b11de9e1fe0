"""`parameter_after` writes the position of a page into the text of a query."""

import json
import re

import pytest

from molecule.model.errors import StepError
from tests.fakes.scripted_http import run, serving

ROWS = [{"id": number} for number in range(1, 6)]
BY_KEY = {
    "method": "POST",
    "body": {"sql": {"text": "SELECT * FROM t WHERE id > 0 ORDER BY id"}},
    "by": "cursor",
    "next": "$[-1].id",
    "parameter": "sql.text",
    "parameter_after": "id >",
}


async def read(api, **fields):
    return list((await run(await api.connect(), "http.paginate", path="/", **fields)).values)


async def test_an_offset_replaces_only_the_last_number():
    statement = "SELECT * FROM t WHERE name = 'a+b & START 7' START %d LIMIT 2"
    seen = []

    def answer(request, _body):
        seen.append(request.query["q"])
        start = int(re.findall(r"START (\d+)", seen[-1])[-1]) - 1
        return ROWS[start : start + 2]

    async with serving() as api:
        api.answer = answer
        paging = {"by": "offset", "first": 1, "parameter": "q", "parameter_after": "START"}
        assert await read(api, query={"q": statement % 1}, **paging) == ROWS
    assert seen == [statement % start for start in (1, 2, 3, 4, 5)]


async def test_a_cursor_continues_after_the_last_key():
    def answer(_request, body):
        text = json.loads(body)["sql"]["text"]
        last = int(re.fullmatch(r"SELECT \* FROM t WHERE id > (\d+) ORDER BY id", text)[1])
        return ROWS[last : last + 2]

    async with serving() as api:
        api.answer = answer
        assert await read(api, **BY_KEY) == ROWS


@pytest.mark.parametrize(
    ("last", "fields", "problem"),
    [
        ("0 OR 1 = 1", {}, "needs a whole number"),
        (1, {"parameter_after": "OFFSET"}, "has no number after `OFFSET`"),
        (1, {"by": "next"}, "parameter_after: needs"),
    ],
)
async def test_a_position_that_cannot_be_written_fails(last, fields, problem):
    async with serving() as api:
        api.answer = lambda *_: [{"id": last}]
        with pytest.raises((StepError, AssertionError), match=problem):
            await read(api, **BY_KEY | fields)
