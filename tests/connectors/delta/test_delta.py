"""Delta tables in a folder and on a real S3 server: races, merges, maintenance and errors.

A race is staged by running the other writer inside a plan's `before_commit`.
"""

import asyncio
import itertools
import os
import re
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from datetime import UTC, date, datetime
from decimal import Decimal
from unittest.mock import AsyncMock

import aiohttp
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from obstore.exceptions import AlreadyExistsError
from yarl import URL

from molecule import sdk
from molecule.connectors.delta import _layout, _merging, _predicates, _target
from molecule.connectors.delta._folder import TableFolder
from molecule.sdk import testing
from molecule.sdk.warehouses import DELETED, WriteMode, WritePlan
from tests.connectors import delta_lakes, seaweedfs_server

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

NUMBERS = itertools.count()
MODES = ("append", "replace", "merge")
in_both_places = pytest.mark.parametrize("table", ["folder", "bucket"], indirect=True)


class Table:
    def __init__(self, place, client):
        self.place, self.client, self.name = place, client, f"t{next(NUMBERS)}"
        self.folder = TableFolder(client.storage, self.name)

    def commit(self, change):
        return _target.DeltaTarget(self.folder, compacts=True).commit(change)

    def load(self):
        return delta_lakes.load(self.place, self.name)

    def values(self, column="v"):
        return sorted(delta_lakes.read_table(self.place, self.name)[column].to_pylist(), key=str)

    async def run(self, action, value=None, fields=""):
        step = f"{{type: delta.{action}, connection: lake, table: '{self.name}', {fields}}}"
        reply = await testing.run_operation(self.client, step, value, key=f"e{next(NUMBERS)}")
        return list(reply.values)


def plan(mode, ids, values, *, more=None, **fields):
    """Return a plan for the columns `id` and `v`. A merge deletes the keys whose value is `-`."""
    batch = pa.record_batch({"id": ids, "v": list(values), **(more or {})})
    schema = batch.schema
    if mode == "merge":
        batch = batch.append_column(DELETED, pa.array([value == "-" for value in values]))
    batches = [batch[:1], batch[1:]]
    fields = {"key": ("id",), **fields}
    return WritePlan(WriteMode(mode), f"e{next(NUMBERS)}", schema, lambda: iter(batches), **fields)


def interrupted(change, other, at=2):
    """Run `other` after the key check: before any row is written if `at` is 1, else later."""
    calls = itertools.count(1)
    return replace(change, before_commit=lambda: other() if next(calls) == at else None)


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server():
    async with seaweedfs_server.running() as running:
        yield running


@pytest_asyncio.fixture(loop_scope="module")
async def table(request, server, tmp_path):
    folder = tmp_path / "my lake"
    folder.mkdir()
    place = server if getattr(request, "param", "") == "bucket" else folder
    async with delta_lakes.opened(place) as client:
        yield Table(place, client)


@in_both_places
async def test_only_one_conditional_write_succeeds(table):
    store = table.client.storage.store
    puts = (store.put_async("entry", bytes([n]), mode="create") for n in range(2))
    results = await asyncio.gather(*puts, return_exceptions=True)
    winners = [n for n, each in enumerate(results) if not isinstance(each, AlreadyExistsError)]
    assert winners == list(bytes(store.get("entry").bytes()))


@in_both_places
@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("exists", [False, True])
@pytest.mark.parametrize("at", [1, 2])
async def test_a_stale_worker_writes_nothing(table, mode, exists, at):
    if exists:
        table.commit(plan("merge", [0], "-"))
    change = plan(mode, [1], "a")
    assert not table.commit(interrupted(change, lambda: table.commit(change), at))
    assert (table.values(), table.load().version()) == (["a"], int(exists))


@in_both_places
@pytest.mark.parametrize(
    ("mode", "expires_log"), [*((mode, False) for mode in MODES), ("append", True)]
)
async def test_a_stale_worker_writes_nothing_much_later(table, mode, expires_log):
    table.commit(plan("merge", [0], "-"))
    change = plan(mode, [1], "a")

    def successors():
        table.commit(change)
        table.commit(plan("replace", [1], "b"))
        table.commit(plan("append", [2], "c"))
        assert _target.compact(table.folder, table.load()) == 2
        table.load().create_checkpoint()
        for version in range(4 if expires_log else 0):
            table.client.storage.store.delete(f"{table.name}/_delta_log/{version:020}.json")

    assert not table.commit(interrupted(change, successors))
    assert not table.commit(change)
    assert (table.values(), table.load().version()) == (["b", "c"], 4)


@in_both_places
@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        ("append", "append", "abcde"),
        ("append", "merge", "abde"),
        ("merge", "merge", "abde"),
        ("append", "replace", "de"),
        ("replace", "append", "bcde"),
    ],
)
async def test_concurrent_writers_act_as_if_in_turn(table, first, second, expected):
    table.commit(plan("append", [0], "a"))
    winner = plan(first, [1, 2], "bc")
    assert table.commit(interrupted(plan(second, [2, 3], "de"), lambda: table.commit(winner)))
    assert table.values() == list(expected)


@in_both_places
async def test_two_writers_create_one_table_with_their_columns(table):
    winner = plan("append", [1], "a", more={"x": [7]})
    loser = plan("append", [2], "b", more={"y": [8]})
    assert table.commit(interrupted(loser, lambda: table.commit(winner)))
    assert [table.values(name) for name in "vxy"] == [["a", "b"], [7, None], [8, None]]


@in_both_places
@pytest.mark.parametrize(("other", "expected"), [("compact", "ab"), ("merge", "b")])
async def test_a_stale_compaction_neither_repeats_nor_revives_rows(table, other, expected):
    table.commit(plan("append", [1], "a"))
    table.commit(plan("append", [2], "b"))
    stale = table.load()
    if other == "compact":
        _target.compact(table.folder, table.load())
    else:
        table.commit(plan("merge", [1], "-"))
    assert _target.compact(table.folder, stale) == 0
    assert table.values() == list(expected)


async def test_a_merge_does_not_write_back_values_that_have_changed(table):
    table.commit(plan("append", [1], "a"))
    target = _target.DeltaTarget(table.folder)
    list(target.scan())
    table.commit(plan("merge", [1], "b"))
    with pytest.raises(sdk.StepError, match="another writer"):
        target.commit(plan("merge", [1], "a"))
    assert table.values() == ["b"]


@in_both_places
async def test_readers_never_see_part_of_a_replacement(table):
    table.commit(plan("append", [1, 2], "ab", partition_by=("id",)))
    reader, change, seen = table.load(), plan("replace", [2, 3], "cd"), []

    def lose_the_execution():
        raise sdk.StaleToken("moved")

    with pytest.raises(sdk.StaleToken):
        table.commit(interrupted(change, lose_the_execution))
    table.commit(interrupted(change, lambda: seen.extend(table.values())))
    assert seen == sorted(pa.table(reader.scan())["v"].to_pylist()) == ["a", "b"]
    assert (table.values(), table.load().version()) == (["c", "d"], 1)


KEYS = {
    "integers": [-(2**63), 2**63 - 2, 2**63 - 1],
    "quotes": ["a\\' OR ''='", "b\0\n", 'é"%\\'],
    "long": ["\U0010ffff" * 99 + end for end in "abc"],
    "dates": [date.min, date(2026, 1, 1), date.max],
    "decimals": [Decimal("-0.00000001"), Decimal(10**25), Decimal(10**25 + 1)],
    "instants": [datetime(2026, 1, 1, 0, 0, 0, n, UTC) for n in (1, 2, 3)],
    "local": [datetime.fromisoformat(f"1926-01-01T00:00:00.00000{n}") for n in (1, 2, 3)],
    "bytes": [b"", b"\0", b"\xff"],
    "floats": [0.1, 0.2, float("inf")],
}


@pytest.mark.parametrize("kind", KEYS)
async def test_a_merge_finds_exactly_its_keys(table, kind):
    keys = pa.array([*KEYS[kind], None])
    table.commit(plan("append", keys, "abcd", partition_by=("v",) if kind == "bytes" else ()))
    table.commit(plan("merge", keys.take([0, 2]), "-x"))
    assert table.values() == ["b", "d", "x"]
    table.commit(plan("merge", keys.take([2]), "y"))
    assert table.values() == ["b", "d", "y"]


@pytest.mark.parametrize(
    "limit",
    [(_merging, "_KEY_CHUNK_BYTES"), (_merging, "_WINDOW_BYTES"), (_predicates, "VALUES_MAX")],
)
async def test_a_large_merge_keeps_the_rows_between_its_keys(table, monkeypatch, limit):
    monkeypatch.setattr(*limit, 1)
    line, moment = 'Line "no.', KEYS["local"][0]
    table.commit(plan("append", [1, 1, 2, 3, 4], "abcde", more={line: [1, 2, 1, 2, 1]}))
    more = {line: [1, 2, 1], "at": [moment] * 3}
    table.commit(plan("merge", [1, 3, 3], "x-y", more=more, key=("id", line)))
    assert table.values() == list("bcexy")
    assert table.values("at") == [moment, moment, None, None, None]
    assert table.load().protocol().reader_features == ["timestampNtz"]


async def test_a_merge_rewrites_only_the_files_with_its_keys(table):
    table.commit(plan("append", [1, 9], "ab"))
    (untouched,) = table.load().file_uris()
    table.commit(plan("append", [5], "c"))
    table.commit(plan("merge", [5, 6], "xy"))
    assert untouched in table.load().file_uris()
    assert table.load().protocol() == (1, 2, None, None)


@in_both_places
async def test_rows_move_between_partitions_with_any_name(table):
    table.commit(plan("append", [1, 2, 3], ["../a b", "50%2F:é", None], partition_by=("v",)))
    table.commit(plan("merge", [1, 3, 4], ["x=1", "-", None]))
    with pytest.raises(sdk.StepError, match="would read as null"):
        table.commit(plan("append", [5], [""]))
    assert table.values() == ["50%2F:é", None, "x=1"]


@pytest.mark.parametrize("partition_by", [(), ("v",)])
async def test_small_files_are_compacted(table, monkeypatch, partition_by):
    monkeypatch.setattr(_layout, "SMALL_FILES_MAX", 3)
    for number in range(5):
        table.commit(plan("append", [number], "a", partition_by=partition_by))
    assert len(table.load().file_uris()) == 1
    assert table.values("id") == [0, 1, 2, 3, 4]


async def test_checkpoints_drop_transaction_ids_after_a_week(table, monkeypatch):
    now = _target.time.time()
    for days in (8, 6):
        with monkeypatch.context() as patch:
            patch.setattr(_target.time, "time", lambda days=days: now - days * 86_400)
            table.commit(replace(plan("append", [1], "a"), effect_key=str(days)))
    table.load().create_checkpoint()
    (checkpoint,) = table.place.rglob("*.checkpoint.parquet")
    ids = pq.read_table(checkpoint)["txn"].drop_null().to_pylist()
    assert [each["appId"] for each in ids] == ["molecule:6"]


async def test_vacuum_deletes_only_old_unused_data_files(table):
    table.commit(plan("append", [1], ["a b%"], partition_by=("v",)))
    folder = table.place / table.name
    (expired,) = folder.rglob("*.parquet")
    for number in (2, 3):
        table.commit(plan("replace", [number], ["a b%"]))
    entry = folder / f"_delta_log/{1:020}.json"
    entry.write_text(re.sub(r'(?<="deletionTimestamp":)\d+', "1", entry.read_text()))
    nested = TableFolder(table.client.storage, f"{table.name}.lines")
    _target.DeltaTarget(nested).commit(plan("append", [1], "a"))
    orphan = expired.with_name("part-orphan.parquet")
    orphan.touch()
    (folder / "notes.txt").touch()
    for path in folder.rglob("*.*"):
        os.utime(path, (1, 1))
    expired.with_name("part-uncommitted.parquet").touch()
    before = set(folder.rglob("*"))
    step = "{type: delta.maintain, connection: lake}"
    results = (await testing.run_operation(table.client, step, {})).values
    assert {each["table"]: each["deleted_files"] for each in results} == {
        table.name: 2,
        nested.name: 0,
    }
    assert before - set(folder.rglob("*")) == {expired, orphan}
    assert table.values("id") == [3]


@in_both_places
async def test_maintenance_keeps_the_files_that_it_compacts(table):
    with pytest.raises(sdk.StepError, match="no such table"):
        await table.run("maintain")
    for number in (1, 2):
        table.commit(plan("append", [number], "a"))
    with pytest.raises(AssertionError, match="at least 1d"):
        await table.run("maintain", fields="keep: 0s")
    assert await table.run("maintain", fields="keep: 1d") == [
        {"table": table.name, "compacted_files": 2, "deleted_files": 0}
    ]


@pytest.mark.parametrize("name", ["..", "a/b", "a._delta_log", "link"])
async def test_a_table_stays_under_the_root(table, tmp_path, name):
    (table.place / "link").symlink_to(tmp_path)
    with pytest.raises(sdk.StepError, match=r"must be NAME|outside the connection root"):
        TableFolder(table.client.storage, name).load()


async def test_a_log_cannot_refer_to_files_elsewhere(table):
    table.commit(plan("append", [1], "a"))
    (entry,) = table.place.rglob("*.json")
    entry.write_text(entry.read_text().replace('"path":"', '"path":"../'))
    with pytest.raises(sdk.StepError, match="outside its folder"):
        table.folder.load()


@pytest.mark.parametrize("table", ["bucket"], indirect=True)
async def test_a_store_without_conditional_writes_is_refused(table, monkeypatch):
    monkeypatch.setattr(type(table.client.storage.store), "put_async", AsyncMock())
    with pytest.raises(sdk.StepError, match="ignores conditional writes"):
        await table.run("maintain")


async def test_an_azure_store_that_ignores_listing_offsets_is_refused(tmp_path):
    names = []

    async def respond(request):
        if request.method == "PUT":
            names.append(request.path.removeprefix("/lake/"))
            return web.Response(status=201 if len(names) == 1 else 409, headers={"ETag": "1"})
        return web.Response(
            text=f"<EnumerationResults><Blobs><Blob><Name>{names[0]}</Name><Properties>"
            "<Last-Modified>Wed, 21 Oct 2015 07:28:00 GMT</Last-Modified>"
            "<Content-Length>1</Content-Length><Content-Type>text/plain</Content-Type>"
            "</Properties></Blob></Blobs></EnumerationResults>"
        )

    async with RawTestServer(respond) as store:
        settings = {"url": "az://shop/lake", "endpoint": str(store.make_url("")), "tls": "off"}
        async with delta_lakes.opened(tmp_path, anonymous=True, **settings) as client:
            with pytest.raises(sdk.StepError, match="ignores startFrom"):
                await Table(tmp_path, client).run("write", {"id": 1})


async def test_a_commit_is_repeated_after_status_409(server):
    refused = set()

    async def forward(request):
        body = await request.read()
        if (
            request.method == "PUT"
            and request.path.endswith(".json")
            and request.path not in refused
        ):
            refused.add(request.path)
            return web.Response(status=409, text="<Code>ConditionalRequestConflict</Code>")
        url = URL(server.endpoint + request.raw_path, encoded=True)
        async with aiohttp.request(
            request.method,
            url,
            data=body or None,
            headers=request.headers,
            skip_auto_headers=["Accept-Encoding"],
        ) as response:
            return web.Response(
                status=response.status, body=await response.read(), headers=response.headers
            )

    async with (
        RawTestServer(forward) as relay,
        delta_lakes.opened(server, endpoint=str(relay.make_url(""))) as client,
    ):
        table = Table(server, client)
        # The relay also needs the interpreter lock, which the merge's scan must therefore release.
        for change in (plan("append", [1], "a"), plan("append", [2], "b"), plan("merge", [1], "c")):
            assert await asyncio.to_thread(table.commit, change)
    assert (table.values(), len(refused)) == (["b", "c"], 3)


@pytest.fixture
def stopped():
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{reserved.getsockname()[1]}"


async def test_storage_errors_are_classified(server, tmp_path, stopped):
    for place, settings, code in [
        (tmp_path / "unmounted", {}, "not_found"),
        (server, {"credential": "env:WRONG"}, "not_allowed"),
        (server, {"access_key": seaweedfs_server.READER}, "not_allowed"),
        (server, {"endpoint": stopped}, "unreachable"),
    ]:
        async with delta_lakes.opened(place, **settings) as client:
            with pytest.raises(sdk.StepError) as raised:
                Table(place, client).commit(plan("append", [1], "a"))
        assert raised.value.error_code == code
        assert ("create or mount it" in raised.value.message) == (code == "not_found")


class TestDelta(testing.Conformance):
    connectors = ("delta",)
    not_applicable = dict.fromkeys(["step_login"], "A wrong key locks no account.")

    async def round_trip(self, table):
        samples = (*testing.SAMPLE_NUMBERS, testing.SAMPLE_BYTES)
        more = {f"c{at}": [sample] for at, sample in enumerate(samples)}
        table.commit(plan("append", [1], [testing.SAMPLE_TEXT], more=more))
        (original,) = delta_lakes.read_table(table.place, table.name).to_pylist()
        await table.run("write", await table.run("read"))
        rows = delta_lakes.read_table(table.place, table.name).to_pylist()
        yield testing.RoundTrip([original] * 2, rows)

    async def refusal(self, server):
        async with delta_lakes.opened(server, access_key=seaweedfs_server.READER) as client:
            yield testing.Refusal(Table(server, client).run("write", {"id": 1}), "AccessDenied")


async def test_more_concurrent_merges_than_cores_all_finish(table, monkeypatch):
    select = _target.DeltaTarget._select

    def select_late(*arguments):
        time.sleep(0.3)  # The library is then waiting for the first row of each merge.
        yield from select(*arguments)

    tables = [Table(table.place, table.client) for _ in range(os.process_cpu_count() + 5)]
    for each in tables:
        each.commit(plan("merge", [1, 2], "ab"))
    monkeypatch.setattr(_target.DeltaTarget, "_select", select_late)
    with ThreadPoolExecutor(len(tables)) as threads:
        assert all(threads.map(lambda each: each.commit(plan("merge", [2], "c")), tables))
    assert [each.values() for each in tables] == [["a", "c"]] * len(tables)
