"""A search of Salesforce or HubSpot never ends quietly before its stated total."""

import json
import sqlite3
from contextlib import closing

import pytest

from molecule.model.errors import StepError
from tests.fakes.loads import Load
from tests.fakes.scripted_http import run, serving


async def test_salesforce_reports_missing_records():
    async with serving() as server:
        client = await server.connect("salesforce", auth={"type": "bearer"})
        link = "/services/data/v60.0/query/a-1"
        for total in (2, 5):
            first = {"done": False, "nextRecordsUrl": link, "records": [{"Id": "a"}]}
            server.respond({"totalSize": total, **first})
            server.respond({"totalSize": total, "done": True, "records": [{"Id": "b"}]})
            query = run(client, "salesforce.query", query="SELECT Id FROM Account")
            if total == 2:
                assert (await query).values == ({"Id": "a"}, {"Id": "b"})
                continue
            with pytest.raises(StepError, match="the pages hold only 2 of 5"):
                await query


async def test_hubspot_continues_while_a_page_counts_more():
    async with serving() as server:
        client = await server.connect("hubspot", auth={"type": "bearer"})
        server.respond({"total": 2, "results": [{"id": "1"}]})
        server.respond({"total": 1, "results": [{"id": "2"}]})
        reply = await run(client, "hubspot.search", object="contacts")
        assert (reply.values, reply.detail) == (({"id": "1"}, {"id": "2"}), "2 records")
        server.respond({"total": 2, "results": []})
        with pytest.raises(StepError, match="none of 2 further"):
            await run(client, "hubspot.search", object="contacts")
        server.respond({"total": 2, "results": [], "paging": {"next": {"after": "200"}}})
        with pytest.raises(StepError, match="incomplete"):
            await run(client, "hubspot.search", object="contacts")


@pytest.mark.parametrize("total", [0, 1, 3])
@pytest.mark.parametrize("connector", ["salesforce", "hubspot"])
async def test_only_a_whole_list_replaces_a_table(tmp_path, connector, total):
    path = tmp_path / "store.db"
    with closing(sqlite3.connect(path)) as database:
        database.executescript("CREATE TABLE t (id); INSERT INTO t VALUES ('old')")
        async with serving() as server:
            if connector == "salesforce":
                read = "type: salesforce.query, query: SELECT Id FROM Account"
                server.respond({"totalSize": total, "done": True, "records": [{"id": "1"}]})
            else:
                read = "type: hubspot.search, object: contacts"
                server.respond({"total": total, "results": [{"id": "1"}]})
                for _ in range(20):
                    server.respond({"total": total - 1, "results": []})
            api = {"base_url": server.url, "auth": {"type": "bearer"}, "credential": "env:WORD"}
            outcome = await Load(
                f"steps: [{{id: read, connection: api, {read}, retry: {{max: 0}}}}, "
                "{id: save, type: sql.replace, connection: db, table: t}]",
                {
                    "api": (connector, json.dumps(api)),
                    "db": ("sql", json.dumps({"url": f"sqlite:///{path}"})),
                },
            ).outcome()
        rows = database.execute("SELECT id FROM t").fetchall()
    assert rows == [("old" if total == 3 else "1",)]
    assert ("the list is incomplete" in outcome.error) == (total == 3)
