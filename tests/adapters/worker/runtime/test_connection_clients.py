"""Which processes share a client, and when it is closed."""

import asyncio
from functools import cache

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.resources.build_results import Connection
from molecule.worker.runtime import connection_clients
from molecule.worker.runtime.process_cache import ProcessCache

registry = cache(lambda: discover(extensions=False))
PROCESS = """
molecule: 2
process: {}
trigger: {{type: manual}}
steps:
  - {{id: a, type: http.request, connection: web, path: /}}
  - {{id: b, type: sql.query, connection: db, statement: SELECT 1}}
  - {{id: c, type: odata.query, connection: erp, entity_set: Orders}}
"""
CONNECTORS = {"web": "http", "db": "sql", "erp": "odata"}


class Client:
    is_closed = False

    async def open(self):
        await asyncio.sleep(0)

    async def close(self):
        self.is_closed = True


@pytest.fixture
def packages(monkeypatch):
    monkeypatch.setattr(Connection, "client", lambda *_: Client())
    processes = ProcessCache(registry(), Limits())
    deploy(processes, "test")
    return processes


def deploy(packages, environment, db=""):
    files = {
        **{f"processes/{name}.yaml": PROCESS.format(name) for name in "pq"},
        **{
            f"connections/{name}.yaml": f"connection: {name}\nconnector: {kind}"
            for name, kind in CONNECTORS.items()
        },
        f"environments/{environment}.yaml": f"""
environment: {environment}
connections:
  web: {{base_url: "http://127.0.0.1:1"}}
  erp: {{base_url: "http://127.0.0.1:1"}}
  db: {{url: "postgresql://me@127.0.0.1:1/db", {db}}}""",
    }
    built = package.build({k: v.encode() for k, v in files.items()}, environment, registry())
    assert not built.findings
    for version in built.versions:
        packages.put(version.process, version.package)
    packages.put(f"environment:{environment}", built.environment_settings)


async def clients(packages, process, environment="test"):
    with packages.using(process, environment) as opened:
        return {name: await opened.client(name) for name in CONNECTORS}


def shared(one, other):
    return {name for name in one if one[name] is other[name]}


async def test_only_declared_clients_are_shared_and_only_within_an_environment(packages):
    deploy(packages, "prod")
    p, q = await asyncio.gather(clients(packages, "p"), clients(packages, "q"))
    assert shared(p, q) == {"web", "db"}
    assert shared(p, await clients(packages, "p", "prod")) == set()


async def test_a_changed_connection_replaces_only_its_own_client(packages):
    before = await clients(packages, "p")
    deploy(packages, "test", "busy_timeout: 1s")
    assert shared(before, await clients(packages, "p")) == {"web", "erp"}


async def test_an_idle_client_is_closed_and_opened_again(packages, monkeypatch):
    monkeypatch.setattr(connection_clients, "_IDLE_S", 0)
    monkeypatch.setattr(connection_clients, "_UNSHARED_IDLE_S", 0)
    before = await clients(packages, "p")
    with packages.using("p", "test") as trigger:
        await trigger.client("db")
        await packages.close_unused()
    assert {name for name, client in before.items() if client.is_closed} == {"web", "erp"}
    assert shared(before, await clients(packages, "p")) == {"db"}


async def test_a_client_that_cannot_be_closed_keeps_no_other_one_open(packages, monkeypatch):
    monkeypatch.setattr(connection_clients, "_CLOSE_S", 0.01)
    silent, broken, last = (await clients(packages, "p")).values()
    silent.close, broken.close = asyncio.Event().wait, None
    await packages.close()
    assert last.is_closed
