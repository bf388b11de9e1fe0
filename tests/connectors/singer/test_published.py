"""Published taps and a target, against local servers. None of them has usage telemetry."""

import json
from datetime import date
from decimal import Decimal

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from molecule import sdk
from molecule.sdk import testing
from tests.components import postgresql_server
from tests.connectors.singer import programs
from tests.fakes.loads import Load

pytestmark = [pytest.mark.slow, pytest.mark.server]


@pytest.fixture
def connect(monkeypatch):
    monkeypatch.setenv("MOLECULE_PROGRAMS", str(programs.PUBLISHED))
    monkeypatch.setenv("no_proxy", "127.0.0.1")

    async def connect(name, **settings):
        if not (programs.PUBLISHED / name).exists():
            pytest.skip(f"{name} is not installed (./dev servers {name})")
        return await programs.connect(name, **settings)

    return connect


async def test_target_postgres_writes_what_tap_postgres_then_reads_incrementally(connect):
    async with postgresql_server.running() as server:
        config = programs.postgres_config(server.port) | {"default_target_schema": "public"}
        login = {"config": config, "credential_key": "password"}
        tap = await connect("tap-postgres", secret=postgresql_server.PASSWORD, **login)
        target = await connect("target-postgres", secret=postgresql_server.PASSWORD, **login)
        records = [{"id": 1, "total": 2, "note": None}, {"id": 2, "total": 0.1, "note": "Zoë's"}]
        write = "{type: singer.write, connection: c, stream: orders, key_properties: [id]}"
        for record in records:  # The first run creates the columns, and has no fraction.
            await testing.run_operation(target, write, record, timeout_s=300)
        (rows,) = await server.run("SELECT id, total, note FROM orders ORDER BY id")
        assert rows == [(1, 2, None), (2, Decimal("0.1"), "Zoë's")]

        select = (
            "SELECT 1 AS id, 1234567890123456.78 AS sum, date '2026-04-01' AS day, NULL::int AS n"
        )
        steps = f"""steps:
          - {{id: read, type: sql.query, connection: db, statement: "{select}"}}
          - {{id: load, type: singer.write, connection: c, stream: typed, timeout: 5m}}
        """
        secret = {"credential": "env:PGWORD"}
        url = f"postgresql://tester@127.0.0.1:{server.port}/postgres"
        connections = {
            "db": ("sql", json.dumps({"url": url, "password": "env:PGWORD"})),
            "c": ("singer", json.dumps({"program": "target-postgres", **login, **secret})),
        }
        assert (await Load(steps, connections).outcome()).error == ""
        (rows,) = await server.run("SELECT sum::text, day, pg_typeof(n)::text FROM typed")
        assert rows == [("1234567890123456.78", date(2026, 4, 1), "bigint")]

        fields = {"streams": ["public-orders"], "replication_keys": {"public-orders": "id"}}
        cluster = (await programs.sync(tap, **fields)).cluster
        assert [{name: row[name] for name in records[0]} for row in cluster.values()] == records
        await server.run("INSERT INTO orders (id) VALUES (3)")
        await programs.sync(tap, cluster, {"rounds": 2}, **fields)
        assert [row["id"] for row in cluster.values()] == [1, 2, 2, 3]

        with pytest.raises(sdk.StepError, match="authentication failed") as raised:
            await (await connect("tap-postgres", secret="not-the-one", **login)).test()
        assert raised.value.error_code == "credential"


async def test_tap_rest_api_sends_its_credential_and_follows_pages(connect):
    async def respond(request):
        assert request.headers["X-Key"] == "zq7-key"
        page = int(request.query.get("page", 1))
        return web.json_response({"items": [{"id": page}], "next_page": 2 if page == 1 else None})

    async with RawTestServer(respond, host="127.0.0.1") as server:
        stream = {"name": "orders", "path": "/orders", "records_path": "$.items[*]"}
        config = {"api_url": f"http://127.0.0.1:{server.port}", "streams": [stream]}
        config["next_page_token_path"] = "$.next_page"
        tap = await connect(
            "tap-rest-api-msdk", config=config, secret="zq7-key", credential_key="headers.X-Key"
        )
        assert (await programs.sync(tap)).cluster.values() == [{"id": 1}, {"id": 2}]


async def test_tap_jsonl_describes_and_reads_a_file(connect, tmp_path):
    (tmp_path / "orders.jsonl").write_text('{"id": 1}\n{"id": 2}\n')
    config = {"path": f"{tmp_path}/*.jsonl", "stream_name": "orders", "primary_keys": ["id"]}
    tap = await connect("tap-jsonl", config=config)
    discover = "{type: singer.discover, connection: c, stream: orders}"
    (stream,) = (await testing.run_operation(tap, discover, {}, timeout_s=300)).values
    assert stream["key_properties"] == ["id"]
    assert "id" in stream["schema"]["properties"]
    assert [row["id"] for row in (await programs.sync(tap)).cluster.values()] == [1, 2]


async def test_target_csv_keeps_the_records_of_all_combined_lists(connect, tmp_path):
    await connect("target-csv")
    steps = """steps:
      - {id: each, type: split, path: orders}
      - {id: batch, type: combine, size: 1000}
      - {id: load, type: singer.write, connection: c, stream: orders, timeout: 5m, output: replace}
    """
    export = ("singer", f"{{program: target-csv, config: {{output_path: {tmp_path}}}}}")
    orders = [{"id": number} for number in range(2500)]
    outcome = await Load(steps, {"c": export}, {"orders": orders}).outcome()
    assert outcome.values == [{"written": 1000}, {"written": 1000}, {"written": 500}]
    assert (tmp_path / "orders.csv").read_text().split() == ["id", *map(str, range(2500))]
    assert await (await connect("target-csv")).replaces_output()
