"""The reads of a list share their round trips, with the results and errors of single requests."""

import asyncio
from collections import Counter

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from tests.connectors.distant_link import link_to
from tests.fakes.loads import Load


class Api:
    """Answers odd numbers more slowly, and refuses more than `limit` concurrent requests."""

    def __init__(self):
        self.calls, self.keys, self.statuses = Counter(), set(), {}
        self.active = self.peak = 0
        self.limit, self.refusal = 100, 429

    async def answer(self, request):
        number = int(request.match_info["number"])
        self.calls[number] += 1
        self.keys.add(request.headers["Idempotency-Key"])
        if self.active >= self.limit:
            return web.Response(status=self.refusal)
        self.active += 1
        self.peak = max(self.peak, self.active)
        await asyncio.sleep(0.02 if number % 2 else 0.01)
        self.active -= 1
        return web.json_response({"found": number}, status=self.statuses.get(number, 200))

    async def load(self, numbers, step="", settings="", port=None):
        steps = f"steps: [{{id: a, type: http.request, connection: api, path: '/${{n}}', {step}}}]"
        connection = f"{{base_url: 'http://127.0.0.1:{port or self.port}', {settings}}}"
        inputs = ({"n": number} for number in numbers)
        return await Load(steps, {"api": ("http", connection)}, *inputs).outcome()


@pytest.fixture
async def api():
    served, application = Api(), web.Application()
    application.router.add_route("*", "/{number}", served.answer)
    async with TestServer(application) as server:
        served.port = server.port
        yield served


def found(numbers):
    return [{"found": number} for number in numbers]


@pytest.mark.parametrize("round_trip_ms", [40, 200])
async def test_a_list_is_read_in_order_with_few_round_trips(api, round_trip_ms):
    with link_to(api.port, round_trip_ms) as link:
        outcome = await api.load(range(100), port=link.port)
    assert outcome.values == found(range(100))
    assert (api.calls.total(), len(api.keys)) == (100, 100)
    assert link.round_trips <= 20


async def test_the_pool_limits_the_requests(api):
    assert (await api.load(range(20), settings="pool: 3")).values == found(range(20))
    assert 1 < api.peak <= 3


async def test_each_error_reaches_its_own_document(api):
    api.statuses = {7: 404, 9: 400}
    outcome = await api.load(range(30), "on_error: dead_letter")
    assert outcome.values == found(n for n in range(30) if n not in api.statuses)
    assert [letter[0].value["n"] for letter in outcome.dead_letters] == [7, 9]
    assert api.calls[7] == 1


async def test_the_first_error_in_the_list_fails_the_step(api):
    api.statuses = {7: 404, 8: 410}
    outcome = await api.load(range(100), "on_error: fail")
    assert (outcome.state, "404" in outcome.error) == ("FAILED", True)
    assert max(api.calls) <= 7 + 15


@pytest.mark.parametrize("refusal", [400, 429, 503])
async def test_a_server_that_refuses_concurrent_requests_fails_no_document(api, refusal):
    api.limit, api.refusal = 1, refusal
    assert (await api.load(range(30), "retry: {max: 0}")).values == found(range(30))
    assert api.calls[29] == 1


@pytest.mark.parametrize(
    ("numbers", "step", "settings"),
    [
        (range(8), "method: PUT", ""),
        (range(8), "effect: idempotent", ""),
        (range(8), "accept_status: any", ""),
        (range(8), "output: keep", ""),
        (range(8), "query: {count: '${m ? m : 0}'}", ""),
        (range(8), "", "keep_cookies: true"),
        ([2] * 8, "", ""),
    ],
)
async def test_requests_that_may_depend_on_each_other_go_in_turn(api, numbers, step, settings):
    assert (await api.load(numbers, step, settings)).state == "COMPLETED"
    assert (api.calls.total(), api.peak) == (8, 1)


async def test_a_declared_read_of_several_fields_is_concurrent(api):
    outcome = await api.load(range(30), "effect: pure, query: {count: '${m ? m : 0}'}")
    assert (outcome.values, api.peak > 1) == (found(range(30)), True)
