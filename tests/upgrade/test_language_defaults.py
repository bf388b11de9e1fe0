"""Across an upgrade, PostgreSQL receives what the release that deployed a process would write."""

import asyncio
import itertools
from functools import partial
from pathlib import Path

import pytest
from pyarrow import parquet

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.authoring import language_upgrade
from tests.components import postgresql_server
from tests.upgrade import releases
from tests.upgrade.single_node import Api, free_address, running_node, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

APPLY = "apply?environment=dev"


def repository(settings: str, **versions: int) -> dict[str, dict[str, str]]:
    steps = "[{id: keep, type: sql.upsert, connection: erp, table: prices, match: [id]}]"
    files = {
        f"processes/{name}.yaml": f"molecule: {version}\nprocess: {name}\nsteps: {steps}\n"
        for name, version in versions.items()
    }
    files["connections/erp.yaml"] = "connection: erp\nconnector: sql\n"
    files["environments/dev.yaml"] = f"environment: dev\nconnections: {{erp: {settings}}}\n"
    return {"files": files}


def rounds(api: Api, process: str, row: str) -> bool:
    """Write a price that is more precise than its column, and return whether it was accepted."""
    body = {"process": process, "environment": "dev", "input": {"id": row, "price": "11.8881"}}
    ended = api.call("POST", "executions?wait=60s", body, key=row)
    assert ended["state"] == "COMPLETED" or "rounding" in str(ended), ended
    return ended["state"] == "COMPLETED"


def finalize(api: Api) -> None:
    wait_for(lambda: api.get("upgrade")["can_finalize"], "the node to report its release")
    api.call("POST", "upgrade/finalize", {"reason": "tested"})


def commented(files: dict[str, str], comment: str) -> dict[str, str]:
    return {path: f"# {comment}\n{text}" for path, text in files.items()}


def node_on_same_data(folder: Path, release: str, **settings: object):
    home = folder / release
    home.mkdir(parents=True)
    for data in list(folder.glob("*/data")):
        data.rename(home / "data")
    source = releases.ROOT if release == "current" else releases.shared_source(release)
    return running_node(
        source, home, settings=settings, variables={"PGWORD": postgresql_server.PASSWORD}
    )


def upgrade_twice(folder: Path, settings: str) -> None:
    node = partial(node_on_same_data, folder)
    files = partial(repository, settings, older=1)
    with node("0.4.0") as api:
        api.call("POST", APPLY, files())
        assert rounds(api, "older", "on-0.4.0")
    with node("0.5.0") as api:
        finalize(api)
        api.call("POST", APPLY, files(newer=1))
        assert not rounds(api, "newer", "on-0.5.0")
    with node("current") as api:
        assert not rounds(api, "newer", "not-finalized")
        assert api.send("POST", APPLY, files(newer=2)).json()["code"] == "needs_finalize"
        finalize(api)
        assert not rounds(api, "newer", "finalized")
        assert rounds(api, "older", "restored")

        plan = api.call("POST", "apply/plan?environment=dev", files(newer=1))
        assert [one["change"] for one in plan["processes"]] == ["unchanged", "unchanged"]
        api.call("POST", APPLY, {"files": commented(files(newer=1)["files"], "edited")})
        assert not rounds(api, "newer", "edited")
        assert rounds(api, "older", "applied-again")
        api.call("POST", "processes/newer/rollback", {"environment": "dev"})
        assert not rounds(api, "newer", "rolled-back")
        api.call("POST", APPLY, files(newer=2))
        assert not rounds(api, "newer", "version-2")


async def test_a_version_keeps_the_rounding_of_the_release_that_deployed_it(tmp_path: Path) -> None:
    async with postgresql_server.running() as server:
        await server.run("CREATE TABLE prices (id text PRIMARY KEY, price numeric(10,2))")
        await asyncio.to_thread(upgrade_twice, tmp_path, server.settings())
        (rows,) = await server.run("SELECT id, price::text FROM prices")
    assert dict(rows) == dict.fromkeys(("on-0.4.0", "restored", "applied-again"), "11.89")


LOAD = """\
molecule: 1
process: load
steps:
  - {id: read, type: file.read, connection: disk, path: in.csv, format: csv, on_error: dead_letter}
  - {id: tag, type: map, to: {run: $execution.id, id: id, at: at}}
  - {id: keep, type: sql.upsert, connection: erp, table: readings, match: [run, id]}
  - {id: stored, type: sql.query, connection: erp, parameters: {run: run, id: id},
     statement: "SELECT id, at, 1.50::numeric(4,2) n FROM readings WHERE run = :run AND id = :id"}
  - {id: pack, type: combine, format: parquet}
  - {id: save, type: file.write, connection: disk, path: "${$execution.id}.parquet", format: bytes}
"""
READINGS = "id,at\na,2026-03-01T10:00:00+02:00\nb,too,many\nc,2026-03-01T11:00:00+02:00\n"


def deploy_on_every_path(folder: Path, settings: str) -> None:
    disk = folder / "disk"
    disk.mkdir()
    (disk / "in.csv").write_text(READINGS)
    process = {"processes/load.yaml": LOAD}
    shared = {"connections/disk.yaml": "connection: disk\nconnector: file\n"}
    files = repository(f"{settings}, disk: {{root: '{disk}'}}")["files"] | process | shared
    dev = files["environments/dev.yaml"]
    files["environments/new.yaml"] = dev.replace("environment: dev", "environment: new")

    def exported(environment: str = "dev") -> list[dict[str, object]]:
        body = {"process": "load", "environment": environment, "input": {}}
        ended = api.call("POST", "executions?wait=60s", body, key=next(keys))
        assert ended["state"] == "COMPLETED", ended
        path = disk / f"{ended['execution']}.parquet"
        return parquet.read_table(path).to_pylist() if path.exists() else []

    keys = map(str, itertools.count())
    with node_on_same_data(folder, "0.5.0") as api:
        api.call("POST", APPLY, {"files": files})
        released = exported()
        assert [(row["at"].hour, row["n"]) for row in released] == [(8, 1.5), (9, 1.5)]
    with node_on_same_data(folder, "current") as api:
        files |= commented(process, "not finalized")
        api.call("POST", APPLY, {"files": files})
        assert exported() == released
        finalize(api)
        api.call("POST", "apply?environment=new", {"files": commented(files, "promoted")})
        assert exported("new") != released
        content = {path: text.encode() for path, text in files.items()}
        (new,) = language_upgrade.upgrade(content, discover(), Limits(), is_pinned=True)
        replayed = {"environment": "dev", "files": commented(process, "replayed"), "reads": True}
        assert (
            api.call("POST", "processes/load/replay", replayed | {"limit": 1})["verdict"] == "same"
        )
        for path, body in (
            (APPLY, {"files": files}),
            (APPLY, {"files": commented(shared, "shared file"), "base_files": shared}),
            (f"{APPLY}&process=load", {"files": commented(process, "console")}),
            (APPLY, {"files": files, "overwrite": False}),
            (APPLY, {"files": commented(files, "edited")}),
            ("processes/load/promote", {"from_environment": "new", "environment": "dev"}),
            (APPLY, {"files": files | {new.file: new.content.decode()}, "overwrite": True}),
        ):
            assert "changes from" not in str(api.call("POST", path, body)["warnings"])
            assert exported() == released, (path, body)


async def test_no_deployment_changes_the_times_rows_or_types_of_0_5_0(tmp_path: Path) -> None:
    async with postgresql_server.running() as server:
        await server.run(
            "CREATE TABLE readings (run text, id text, at timestamp, UNIQUE (run, id))"
        )
        await asyncio.to_thread(deploy_on_every_path, tmp_path, server.settings())


def test_a_rollout_keeps_the_valid_rows_at_an_old_and_an_upgraded_site(tmp_path: Path) -> None:
    disk = tmp_path / "disk"
    disk.mkdir()
    (disk / "in.csv").write_text(READINGS)
    hub_on = partial(node_on_same_data, tmp_path / "hub", hub={"address": free_address()})

    def written_after_rollout(name: str) -> list[str]:
        read = {"type": "file.read", "path": "in.csv", "format": "csv", "on_error": "dead_letter"}
        save = {"type": "file.write", "path": name + "/${id}", "format": "json"}
        steps = [one | {"id": one["format"], "connection": "disk"} for one in (read, save)]
        hub.apply("dev", {"load": steps}, connections={"disk": ("file", {"root": str(disk)})})
        hub.call("PUT", "environments/dev/sites", {"sites": ["plant"]})
        wait_for(lambda: save["path"] in site.send("GET", "environments/dev/files").text, name)
        site.call("POST", "executions?wait=60s", {"process": "load", "input": {}}, key=name)
        return sorted(path.name for path in disk.glob(f"{name}/*"))

    site_on = partial(node_on_same_data, tmp_path / "site")
    with hub_on("0.5.0") as hub, site_on("0.5.0") as site:
        token = hub.call("POST", "sites", {"name": "plant"})["token"]
        site.call("PUT", "uplink", {"token": token, "proxy": "none"})
        assert written_after_rollout("released") == ["a", "c"]
    with hub_on("current") as hub:
        finalize(hub)
        for release in (list(releases.listed())[-1], "current"):  # A site may lag by one release.
            with site_on(release) as site:
                finalize(site)
                assert written_after_rollout(release) == ["a", "c"]


RELOAD = """\
molecule: 2
process: reload
steps:
  - {id: heads, type: sql.replace, connection: erp, table: heads}
  - {id: lines, type: sql.execute, connection: erp, statement: "INSERT INTO lines VALUES (1)"}
"""


def reload_across_upgrade(folder: Path, settings: str) -> None:
    files = repository(settings)["files"] | {"processes/reload.yaml": RELOAD}

    def reload(number: int) -> str:
        body = {"process": "reload", "environment": "dev", "input": {"id": 1, "run": number}}
        return api.call("POST", "executions?wait=60s", body, key=str(number))["state"]

    with node_on_same_data(folder, "0.6.0") as api:
        api.call("POST", APPLY, {"files": files})
        assert reload(1) == "COMPLETED"
    with node_on_same_data(folder, "current") as api:
        assert reload(2) == "COMPLETED"
        finalize(api)
        assert "table_rules" not in str(api.call("POST", APPLY, {"files": files}))
        assert reload(3) == "COMPLETED"
        api.call("POST", APPLY, {"files": commented(files, "edited")})
        assert reload(4) == "COMPLETED"
        checked = RELOAD.replace("table: heads", "table: heads, table_rules: check")
        api.call("POST", APPLY, {"files": files | {"processes/reload.yaml": checked}})
        assert reload(5) == "FAILED"
        api.call("POST", "processes/reload/rollback", {"environment": "dev"})
        assert reload(6) == "COMPLETED"


async def test_a_replacement_of_0_6_0_cascades_until_it_sets_table_rules(tmp_path: Path) -> None:
    async with postgresql_server.running() as server:
        await server.run("CREATE TABLE heads (id int PRIMARY KEY, run int)")
        await server.run("CREATE TABLE lines (id int REFERENCES heads ON DELETE CASCADE)")
        await asyncio.to_thread(reload_across_upgrade, tmp_path, server.settings())
        (rows,) = await server.run("SELECT run FROM heads JOIN lines USING (id)")
    assert [run for (run,) in rows] == [6]
