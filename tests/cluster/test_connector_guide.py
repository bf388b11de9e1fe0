"""The REST connector of `docs/extending/README.md` runs on a node, as an installed extension."""

import base64
import os

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success
from tests.components.guide import install, shown_files
from tests.tidy.source import ROOT

pytestmark = pytest.mark.asyncio(loop_scope="session")

SECRET = "the-secret-of-the-desk"
TICKETS = range(7)


class Desk:
    """Serves three tickets a page. Revokes the token after page one, and throttles page three."""

    def __init__(self):
        self.token = "first-access-token"
        self.pages = []
        self.reminded = []

    async def respond(self, request):
        scheme, _, credential = request.headers["Authorization"].partition(" ")
        if request.path == "/token":
            assert base64.b64decode(credential).decode() == f"reminders:{SECRET}"
            return web.json_response({"access_token": self.token, "token_type": "Bearer"})
        if (scheme, credential) != ("Bearer", self.token):
            return web.Response(status=401)
        if request.path == "/tickets":
            assert request.query["status"] == "waiting"
            return self.page(int(request.query.get("after", 0)))
        if request.method == "POST":
            self.reminded.append(request.path)
        return web.json_response({})

    def page(self, start):
        self.token = "second-access-token"
        self.pages.append(start)
        if self.pages == [0, 3, 6]:
            return web.Response(status=429, headers={"Retry-After": "1"})
        end = start + 3
        tickets = [{"id": number} for number in TICKETS[start:end]]
        return web.json_response({"tickets": tickets, "next": end if end in TICKETS else None})


async def test_the_connector_signs_in_pages_and_obeys_the_allow_list(tmp_path, monkeypatch):
    shown, desk = shown_files("docs/extending/README.md"), Desk()
    install(tmp_path / "package", shown)
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join((str(tmp_path / "package"), str(ROOT))))
    monkeypatch.setenv("DESK_SECRET", SECRET)
    async with RawTestServer(desk.respond) as server, Cluster(tmp_path, nodes=1) as cluster:
        files = {
            path: text.replace("https://desk.example.com", f"http://127.0.0.1:{server.port}")
            for path, text in shown.items()
            if path.endswith(".yaml")
        }

        async def allow(*hosts):
            path, body = "/api/v1/environments/dev/outbound", {"secrets": ["env:DESK_SECRET"]}
            await retry_until_success(lambda: cluster.put(path, {**body, "hosts": hosts}))

        async def run(key):
            body = {"process": "remind", "environment": "dev", "input": {}}
            accepted = await retry_until_success(
                lambda: cluster.post("/api/v1/executions", body, key=key)
            )
            return await cluster.ended(accepted.json()["execution"])

        await retry_until_success(
            lambda: cluster.post("/api/v1/apply", {"files": files}, environment="dev")
        )
        await allow("127.0.0.1")
        tested = await retry_until_success(
            lambda: cluster.post("/api/v1/connections/dev/desk/test", {})
        )
        assert [item["result"] for item in tested.json()["items"]] == ["ok"], tested.text
        ended = await run("allowed")
        assert ended["state"] == "COMPLETED", ended

        await allow()
        assert "outbound_refused" in str(await run("refused"))
        applied = await cluster.post("/api/v1/apply", {"files": files}, environment="dev")
        assert "--host 127.0.0.1" in applied.text
    assert desk.pages == [0, 3, 6, 6]
    assert sorted(desk.reminded) == [f"/tickets/{number}/remind" for number in TICKETS]
