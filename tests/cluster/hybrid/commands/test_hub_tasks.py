"""Do an operator's ordinary tasks at the hub alone, and check each one's effect at a real site.

`tests/cluster/servers/test_site_upgrade.py` upgrades a site and installs a plug-in from its hub.
A hub cannot change a node's settings or add a machine.
"""

import asyncio
import json
import shutil
import tarfile
from pathlib import Path

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from tests.cluster.hybrid.commands import repository, transcripts
from tests.cluster.hybrid.harness import Hybrid, Spec
from tests.cluster.hybrid.office import process

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

PAY = {"id": "pay", "type": "sql.insert", "connection": "shop", "table": "paid"}
SHAPE = {"id": "shape", "type": "map", "to": {"name": "name"}}
REFUSE = {"id": "check", "type": "raise", "code": "BAD", "message": "bad", "when": "bad = true"}
QUERY = {"id": "read", "type": "sql.query", "connection": "erp"}
LOAD = (
    QUERY | {"statement": "SELECT id FROM log", "cursor": "id"},
    {"id": "write", "type": "sql.upsert", "connection": "shop", "table": "log", "match": "id"},
)
FILES = {
    **process(
        "signs", {"id": "get", "type": "http.request", "connection": "api", "path": "/signed"}
    ),
    **process("notes", {"id": "note", "type": "log", "message": "admitted ${name}"}),
    **process("admits", REFUSE | {"on_error": "dead_letter"}, SHAPE, PAY),
    **process("offers", SHAPE, PAY, type="http.listen", path="/orders", via_hub=True, dedup="none"),
    **process("loads", *LOAD),
    "connections/api.yaml": "connection: api\nconnector: http\nauth: {type: bearer}\n",
}
VARIANTS = {
    "changed": ("fails", "NO_BED", "NO_ROOM"),
    "since": ("loads", '"cursor": "id"', '"cursor": "id", "since": 1'),
    "renamed": ("pays", "{name: name}}, ", "{name: $uppercase(name)}}, "),
    "mistyped": ("syncs", "{name: name}", "{name: nmae}"),
}


def write_repositories(folder, target_url, secure):
    repository.write(folder, target_url, secure)
    shutil.rmtree(folder / "changed")
    repo = folder / "repo"
    for path, text in FILES.items():
        (repo / path).write_text(text)
    for path in repo.glob("environments/*"):
        settings = json.loads(path.read_text())
        settings["connections"]["api"] = {"base_url": target_url, "credential": "key"}
        settings["triggers"]["offers"] = True
        settings["routes"]["desk"] |= {"failures": True, "group": "1s"}
        path.write_text(json.dumps(settings))
    for name, (changed, old, new) in VARIANTS.items():
        path = shutil.copytree(repo, folder / name) / f"processes/{changed}.yaml"
        assert old in path.read_text()
        path.write_text(path.read_text().replace(old, new))


def draft(step):
    body = {"environment": "plant", "process": "sketch", "files": process("sketch", step)}
    return json.dumps(body | {"step": step["id"], "documents": [{}]})


def list_files(name):
    if Path(name).is_dir():
        return 0, " ".join(path.name for path in Path(name).iterdir())
    with tarfile.open(name) as archive:
        return 0, " ".join(archive.getnames())


async def test_the_hub_alone_does_the_ordinary_tasks(tmp_path, monkeypatch):
    received, loop = [], asyncio.get_running_loop()

    async def target(request):
        token = request.headers.get("authorization", "")
        received.append(f"{request.path} {token} {await request.text()}")
        if request.path == "/told/held":
            await asyncio.sleep(5)  # The step times out first, which leaves its effect in doubt.
        return web.json_response({})

    def call_hub(method, path, body):
        request = hybrid.hub.request(method, path, json=json.loads(body))
        response = asyncio.run_coroutine_threadsafe(request, loop).result()
        return int(not response.is_success), response.text

    (backups := tmp_path / "site-backups").mkdir()
    spec = Spec(site={"listeners": ["plant/offers"]}, settings={"backup": {"to": str(backups)}})
    async with (
        RawTestServer(target, host="127.0.0.1") as server,
        Hybrid(tmp_path, {"east": spec}) as hybrid,
    ):
        site = hybrid.sites["east"]
        (await site.post("/api/v1/uplink/policy", {"policy": "full"})).raise_for_status()
        ca = site.context_file.with_name("ca.pem").read_text()
        secure = {"base_url": site.place("n1").url, "ca": ca}
        write_repositories(tmp_path, f"http://127.0.0.1:{server.port}", secure)
        monkeypatch.chdir(tmp_path)
        monkeypatch.setenv("MOLECULE_CONTEXT", str(hybrid.hub.context_file))
        monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
        variables = {
            "in": "--environment plant",
            "bad": """--input '{"name": "x", "bad": true}'""",
            "at_site": f"--context {site.context_file}",
            "url": hybrid.hub.place("n1").url,
            "describe": draft({"id": "list", "type": "sql.describe", "connection": "erp"}),
            "preview": draft(QUERY | {"statement": "SELECT * FROM people"}),
        }
        own = {"api": call_hub, "files": list_files, "received": lambda: (0, "\n".join(received))}
        for row in transcripts.read("tasks"):
            problem = await asyncio.to_thread(transcripts.run, row, variables, "", own)
            assert not problem, f"{row.section}: {problem}"
        executions = (await hybrid.hub.read("executions", limit="500"))["items"]
        assert {one.get("site") for one in executions} == {"east"}
