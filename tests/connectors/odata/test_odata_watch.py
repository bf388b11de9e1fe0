"""`odata.watch` against services that return timestamps less exactly than they store them."""

import re
from datetime import UTC, datetime, timedelta

import pytest
from aiohttp import web

from molecule import sdk
from molecule.connectors.odata.changes import TimestampSource
from molecule.sdk import testing
from tests.connectors.odata.test_odata_fake import step
from tests.connectors.odata_servers import Fake, fake_service

START = datetime(2030, 1, 1, tzinfo=UTC)
OPERATORS = {" gt ": " > ", " le ": " <= ", " eq ": " == "}


@pytest.fixture
async def service(monkeypatch):
    """A v2 service that stores `rows` as key to seconds after START, and returns milliseconds."""

    async def handle(self, request):
        condition = re.sub(
            r"datetimeoffset'(.*?)'",
            lambda match: str((datetime.fromisoformat(match[1]) - START).total_seconds()),
            request.query["$filter"],
        )
        for word, symbol in OPERATORS.items():
            condition = condition.replace(word, symbol)
        rows = [{"No": key, "At": at} for key, at in self.rows.items()]
        rows = [row for row in rows if (row["At"] is None) == ("null" in condition)]
        rows = [row for row in rows if eval(condition, {"null": None}, row)]
        rows.sort(key=lambda row: [row[name] for name in request.query["$orderby"].split(",")])
        start_ms = int(START.timestamp() * 1000)
        results = rows
        if "null" not in condition:
            results = [x | {"At": f"/Date({start_ms + self.cut(x['At'] * 1000)})/"} for x in rows]
        return web.json_response({"d": {"results": results[: int(request.query["$top"])]}})

    monkeypatch.setattr(Fake, "handle", handle)
    async with fake_service("v2") as fake:
        fake.cut = int
        yield fake


async def poll(service, position, now_s):
    source = TimestampSource("Items", {}, 2, ("At", "No"), {"At": "DateTimeOffset"}, 30_000)
    keys = []
    while True:
        page = await source.read(service.client, position, START + timedelta(seconds=now_s))
        keys += [change.entity["No"] for change in page.changes]
        position = page.position
        if not page.has_more:
            return keys, position


async def test_entities_without_a_timestamp_are_read_once(service):
    service.rows = dict.fromkeys(range(5)) | {5: 1}
    keys, position = await poll(service, {"after": []}, 60)
    assert sorted(keys) == list(range(6))
    assert await poll(service, position, 90) == ([], position)
    service.rows[5] = None
    assert (await poll(service, position, 90))[0] == [5]
    assert (await poll(service, {"after": [], "skip": True}, 90))[0] == []


@pytest.mark.parametrize("cut", [int, round, lambda ms: int(ms) // 1000 * 1000])
@pytest.mark.parametrize("count", [1, 4, 5])
async def test_each_change_is_read_once(service, cut, count):
    service.cut = cut
    service.rows = {key: 0.999_9 - key / 10**6 for key in range(count)}
    keys, position = await poll(service, {"after": []}, 60)
    assert sorted(keys) == list(range(count))
    assert await poll(service, position, 90) == ([], position)
    service.rows |= {0: 100.000_4, 9: 99.5}
    keys, position = await poll(service, position, 130)
    assert keys == [9]
    assert (await poll(service, position, 131))[0] == [0]


async def test_a_service_whose_clock_is_behind_loses_nothing(service):
    service.rows = {1: 0.5}
    _, position = await poll(service, {"after": []}, 3600)
    service.rows[2] = 20
    assert (await poll(service, position, 3660))[0] == [2]


async def test_a_position_of_an_earlier_release_continues(service):
    service.rows = {1: 0.123_456, 2: 0.5}
    keys, position = await poll(service, {"after": ["2030-01-01T00:00:00.123Z", 1]}, 60)
    assert keys == [2]
    assert await poll(service, position, 90) == ([], position)


async def test_a_service_that_ignores_the_filter_is_reported():
    async with fake_service() as fake:
        for _ in range(3):
            fake.respond({"value": [{"No": 1, "At": "2030-01-01T00:00:00Z"}]})
        _, position = await poll(fake, {"after": []}, 60)
        with pytest.raises(sdk.StepError, match="cannot be paged by At, No"):
            await poll(fake, position, 90)


async def test_an_expired_dataverse_link_starts_a_new_read():
    async with fake_service() as fake:
        fake.respond({"value": [], "@odata.deltaLink": "Items?delta=1"})
        fake.respond({"error": {"code": "0x80044352", "message": "Expired."}}, 400)
        fake.respond({"value": [{"id": 1}], "@odata.deltaLink": "Items?delta=2"})
        watch = step("watch", entity_set="Items")
        cluster = await testing.run_trigger(fake.client, watch)
        await testing.run_trigger(fake.client, watch, cluster)
    assert cluster.values() == [{"id": 1}]


async def test_neither_an_empty_nor_a_capped_page_ends_a_window():
    at = f"/Date({int(START.timestamp() * 1000)})/"
    async with fake_service("v2") as fake:
        fake.respond({"d": {"results": [{"No": 1, "At": at}], "__count": "2"}})
        fake.respond({"d": {"results": [], "__next": "Items?p=2"}})
        fake.respond({"d": {"results": [{"No": 2, "At": at}]}})
        fake.respond({"error": {"message": "At is never null"}}, status=400)
        keys, _ = await poll(fake, {"after": ["2029-01-01T00:00:00Z"]}, 60)
    assert keys == [1, 2]


async def test_an_entity_is_read_again_only_while_it_matches_the_filter(service):
    reader = testing.make_trigger(
        "{type: odata.watch, connection: c, entity_set: Items, timestamp: At, "
        "key_properties: [No], filter: At le 5}"
    ).row_reader()
    request = reader.prepare(sdk.Document("0", {"No": 2}), None)
    for rows, found in (({1: 1, 2: 1}, [2]), ({1: 1, 2: 9}, []), ({1: 1}, [])):
        service.rows = rows
        reply = await reader.perform(service.client, request, None)
        assert [one["No"] for one in reply.values] == found
