"""A version in language 1 runs as it did, or is held until its owner replaces it."""

import asyncio
from functools import partial

import pytest

from tests.components import postgresql_server
from tests.upgrade import releases
from tests.upgrade.single_node import free_address, running_node, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

RESUME = "processes/readings/resume"
APPLY = "apply?environment=dev"
READINGS = """\
molecule: 1
process: readings
steps:
  - {id: keep, type: sql.upsert, connection: erp, table: readings, match: [id],
     values: {id: id, at: at, price: price}}
"""


def repository(settings):
    return {
        "processes/readings.yaml": READINGS,
        "connections/erp.yaml": "connection: erp\nconnector: sql\n",
        "environments/dev.yaml": f"environment: dev\nconnections: {{erp: {settings}}}\n",
    }


def node_on_same_data(folder, release, **settings):
    home = folder / release
    home.mkdir(parents=True)
    for data in list(folder.glob("*/data")):
        data.rename(home / "data")
    source = releases.ROOT if release == "current" else releases.shared_source(release)
    return running_node(
        source, home, settings=settings, variables={"PGWORD": postgresql_server.PASSWORD}
    )


def submit(api, row, wait="60s", **fields):
    reading = {"id": row, "at": "2026-03-01T10:00:00+02:00", "price": "11.88"} | fields
    body = {"process": "readings", "environment": "dev", "input": reading}
    return api.call("POST", f"executions?wait={wait}", body, key=row)


def version_check(api):
    checks = api.get("upgrade/preflight")["checks"]
    return next((one for one in checks if one["check"].startswith("readings ")), None)


def hold_and_release(folder, settings, count_rows):
    with node_on_same_data(folder, "0.8.0") as api:
        version = api.call("POST", APPLY, {"files": repository(settings)})["processes"][0][
            "version"
        ]
        assert submit(api, "before")["state"] == "COMPLETED"
    with node_on_same_data(folder, "current") as api:
        waiting = submit(api, "held", wait="0s")["execution"]
        reason = wait_for(lambda: api.get("processes")["items"][0]["pause_reason"], "the pause")
        assert "`time_offsets: warn` in step keep" in reason
        check = version_check(api)
        assert check["check"] == f"readings {version[:12]} in dev"
        assert (check["ok"], "it is held" in check["told"]) == (False, True)
        assert "processes/readings.yaml:6" in check["told"]

        # Neither an operator's resume nor an unchanged export lets it run.
        assert api.send("POST", RESUME, {"environment": "dev"}).status_code == 409
        files = api.get("environments/dev/files")["files"]
        assert "time_offsets was removed" in api.send("POST", APPLY, {"files": files}).text
        assert (
            "version 1 was removed" in api.send("POST", APPLY, {"files": repository(settings)}).text
        )
        assert count_rows() == 1

        path = "processes/readings.yaml"
        api.call(
            "POST",
            APPLY,
            {"files": files | {path: files[path].replace(", time_offsets: warn", "")}},
        )
        wait_for(
            lambda: "Cancel them" in api.get("processes")["items"][0]["pause_reason"], "review"
        )
        assert count_rows() == 1
        api.call("POST", RESUME, {"environment": "dev"})
        api.wait_for_state(waiting, "COMPLETED")
        assert api.get(f"executions/{waiting}")["version"] == version
        assert submit(api, "after", price="11.8881")["state"] == "COMPLETED"
        assert version_check(api) is None
        refused = api.send("POST", "processes/readings/rollback", {"environment": "dev"})
        assert (refused.status_code, "time_offsets" in refused.text) == (409, True)


async def test_a_version_that_would_write_other_values_is_held_until_it_is_replaced(tmp_path):
    loop = asyncio.get_running_loop()
    async with postgresql_server.running() as server:
        await server.run(
            "CREATE TABLE readings (id text PRIMARY KEY, at timestamp, price numeric(6,2))"
        )

        def count_rows():
            query = server.run("SELECT id FROM readings")
            return len(asyncio.run_coroutine_threadsafe(query, loop).result()[0])

        await asyncio.to_thread(hold_and_release, tmp_path, server.settings(), count_rows)
        (rows,) = await server.run(
            "SELECT id, extract(hour FROM at)::int, price::text FROM readings"
        )
    assert sorted(map(tuple, rows)) == [
        ("after", 8, "11.89"),
        ("before", 10, "11.88"),
        ("held", 8, "11.88"),
    ]


def keep_defaults_of_0_5(folder, settings):
    with node_on_same_data(folder, "0.5.0") as api:
        api.call("POST", APPLY, {"files": repository(settings)})
        assert submit(api, "before")["state"] == "COMPLETED"
    with node_on_same_data(folder, "current") as api:
        assert submit(api, "after")["state"] == "COMPLETED"
        assert submit(api, "precise", price="11.8881")["state"] == "FAILED"
        assert version_check(api)["ok"] is None


async def test_a_version_keeps_the_defaults_of_the_release_that_deployed_it(tmp_path):
    async with postgresql_server.running() as server:
        await server.run(
            "CREATE TABLE readings (id text PRIMARY KEY, at timestamp, price numeric(6,2))"
        )
        await asyncio.to_thread(keep_defaults_of_0_5, tmp_path, server.settings())
        (rows,) = await server.run("SELECT id, extract(hour FROM at)::int FROM readings")
    assert dict(rows) == {"before": 8, "after": 8}


def test_a_hub_sends_a_version_in_language_1_to_new_sites_of_both_releases(tmp_path):
    disk = tmp_path / "disk"
    disk.mkdir()
    save = "{id: save, type: file.write, connection: disk, path: '${id}', format: json}"
    files = {
        "processes/save.yaml": f"molecule: 1\nprocess: save\nsteps: [{save}]\n",
        "connections/disk.yaml": "connection: disk\nconnector: file\n",
        "environments/dev.yaml": f"environment: dev\nconnections: {{disk: {{root: '{disk}'}}}}\n",
    }
    hub_on = partial(node_on_same_data, tmp_path / "hub", hub={"address": free_address()})
    with hub_on("0.8.0") as hub:
        version = hub.call("POST", APPLY, {"files": files})["processes"][0]["version"]
    with hub_on("current") as hub:
        for name, release in (("old", "0.8.0"), ("new", "current")):
            with node_on_same_data(tmp_path / name, release) as site:
                token = hub.call("POST", "sites", {"name": name})["token"]
                site.call("PUT", "uplink", {"token": token, "proxy": "none"})
                hub.call("PUT", "environments/dev/sites", {"sites": sorted({"old", name})})
                if release == "current":
                    pending = wait_for(
                        lambda site=site: site.get("promotions")["items"], "a request"
                    )
                    site.call("POST", f"promotions/{pending[0]['id']}/approve", {"reason": "ok"})
                wait_for(lambda site=site: site.get("processes")["items"], "the deployment")
                body = {"process": "save", "input": {"id": name}}
                ended = site.call("POST", "executions?wait=60s", body, key=name)
                assert site.get(f"executions/{ended['execution']}")["version"] == version
    assert sorted(path.name for path in disk.iterdir() if path.is_file()) == ["new", "old"]
