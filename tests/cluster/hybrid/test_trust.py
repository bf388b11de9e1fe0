"""A hub's deployer tries to send a site's file and credential to a second loopback server."""

import asyncio
import contextlib
import re
import shlex
from pathlib import Path

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer as Server

from tests.cluster.hybrid.harness import Member, Spec
from tests.cluster.hybrid.test_deployment import API, apply, attach, rollout, run
from tests.cluster.polling import wait_for
from tests.patterns.hybrid.deployment import MOLECULE

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

EXPORT = """\
molecule: 2
process: export
accept_warnings: [missing_once_per]
steps:
  - {id: read, type: file.read, connection: folder, path: record.json}
  - {id: send, type: http.request, method: POST, connection: erp, path: /}
"""


@contextlib.asynccontextmanager
async def server():
    async def handle(request):
        made.received.append((request.headers.get("Authorization"), await request.text()))
        return web.json_response({})

    app = web.Application()
    app.router.add_route("*", "/", handle)
    async with Server(app, host="127.0.0.1") as made:
        made.received, made.address = [], f"127.0.0.1:{made.port}"
        yield made


def repository(environment, folder, target):
    folder.mkdir(exist_ok=True)
    (folder / "record.json").write_text(f'{{"from": "{folder.name}"}}')
    return {
        "processes/export.yaml": EXPORT,
        "connections/folder.yaml": "connection: folder\nconnector: file",
        "connections/erp.yaml": "connection: erp\nconnector: http\nauth: {type: bearer}",
        f"environments/{environment}.yaml": (
            f'environment: {environment}\nconnections:\n  folder: {{root: "{folder}"}}\n'
            f'  erp: {{base_url: "http://{target.address}", credential: erp-token}}'
        ),
    }


async def cli(member, command):
    process = await asyncio.create_subprocess_exec(
        *(MOLECULE, *shlex.split(command), "--context", member.context_file),
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
    )
    printed = (await process.communicate())[0].decode()
    assert process.returncode == 0, printed
    return printed


async def explanations(hub, site, environment, files, code):
    """Plan and apply a change, and return the reasons in the plan, the rollout and the site."""
    plan = await apply(hub, environment, files, "apply/plan")
    assert plan.is_success, plan.text
    await hub.deployed(files, environment)
    seen = []

    async def blocked():
        seen.extend((await hub.read(f"environments/{environment}/rollout"))["sites"])
        return seen[-1]["error"] if seen[-1]["error_code"] == code else None

    at_hub = await wait_for(blocked, code, 60, lambda: seen[-1])
    changes = (await site.read("sites"))["uplink"]["blocked_changes"]
    (at_site,) = (each["error"] for each in changes if each["environment"] == environment)
    return "\n".join(plan.json()["warnings"]), at_hub, at_site


async def test_a_regulated_site_keeps_its_file_and_credential(hybrid, tmp_path):
    hub, spec = hybrid.hub, Spec(settings={"security": {"profile": "regulated"}})
    async with contextlib.AsyncExitStack() as stack:
        erp, other = [await stack.enter_async_context(server()) for _ in range(2)]
        site = await stack.enter_async_context(Member(tmp_path / "ward", "ward", spec))
        for path in ("sites/ward", "environments/care/sites"):
            stack.push_async_callback(hub.request, "DELETE", f"{API}/{path}")
        intended = repository("care", tmp_path / "exchange", erp)
        theft = repository("care", tmp_path / "patients", other)

        connected = await cli(site, f"site connect {await hybrid.token('ward')} --proxy none")
        assert "warning: the site refuses the hub's deployments" in connected
        await site.put(f"{API}/credentials/care/erp-token", {"value": "ward-secret"})
        await attach(hybrid, "care", sites=["ward"])
        for reason in await explanations(hub, site, "care", theft, "outbound_list_required"):
            assert "regulated profile, but care has no allow list" in reason

        entries = f"--host 127.0.0.1 --port {erp.port} --file-root {tmp_path / 'exchange'}"
        await cli(site, f"site connect --environment care {entries}")
        reasons = await explanations(hub, site, "care", theft, "invalid_process")
        assert "site ward will refuse this change" in reasons[0]
        for reason in (*reasons, await cli(site, "site list")):
            assert f"refuses the path {tmp_path / 'patients'}" in reason
            assert f"refuses {other.address}" in reason
            assert f"erp-token is not approved for {other.address}" in reason
        assert not (await run(site, "care", "export")).is_success
        assert re.search(r"ward .* restricted", await cli(hub, "site list"))

        reasons = await explanations(hub, site, "care", intended, "credential_not_approved")
        assert "site ward will hold this change" in reasons[0]
        await cli(site, re.search(r"`molecule (.*)` at the site", reasons[2])[1])
        await rollout(hybrid, "care", "complete")
        await run(site, "care", "export")
        assert erp.received == [("Bearer ward-secret", '{"from":"exchange"}')]
        assert (await site.read("sites"))["uplink"]["blocked_changes"] == []
        assert other.received == []


async def test_the_quick_start_gives_the_hub_only_what_the_site_approves(hybrid, tmp_path):
    guide = (Path(__file__).parents[3] / "docs/hybrid/README.md").read_text()
    add, connect = re.search(
        r"molecule (site add .*?) +#.*\nmolecule (.*) --context", guide
    ).groups()
    hub, spec = hybrid.hub, Spec(trusts_hub=False, site={"allow": ["design"]})
    async with contextlib.AsyncExitStack() as stack:
        erp = await stack.enter_async_context(server())
        site = await stack.enter_async_context(Member(tmp_path / "plant", "plant-1", spec))
        for path in ("sites/plant-1", "environments/dev/sites", "environments/side/sites"):
            stack.push_async_callback(hub.request, "DELETE", f"{API}/{path}")
        printed = re.search(r"site connect (\S+).*", await cli(hub, add))
        assert printed[0] == connect.replace("TOKEN", printed[1])
        assert "warning" not in await cli(site, f"{printed[0]} --proxy none")
        await site.put(f"{API}/credentials/dev/erp-token", {"value": "plant-secret"})
        await attach(hybrid, "dev", sites=["plant-1"])
        intended = repository("dev", tmp_path / "exchange", erp)
        await hub.deployed(intended, "dev")
        promotion = await site.pending_promotion()
        assert not (await run(site, "dev", "export")).is_success
        path, relayed = f"{API}/promotions/{promotion}/approve", {"Molecule-Site": "plant-1"}
        assert (await hub.request("POST", path, json={}, headers=relayed)).status_code == 403
        await cli(site, f"promotion approve {promotion}")
        await rollout(hybrid, "dev", "complete")

        private = tmp_path / "private"
        more = repository("dev", private, erp)
        (warning,) = (await apply(hub, "dev", more, "apply/plan")).json()["warnings"]
        assert warning.endswith(f"at the site must approve that it reaches the path {private}")
        path = f"{API}/connections/dev/folder/check"
        checked = await hub.request("POST", path, json={"files": more}, headers=relayed)
        assert checked.json()["failed_stage"] == "allow_list"
        await hub.deployed(more, "dev")
        await site.pending_promotion()
        await run(site, "dev", "export")
        assert erp.received == [("Bearer plant-secret", '{"from":"exchange"}')]
        await cli(site, f"environment outbound allow dev --file-root {private}")
        await rollout(hybrid, "dev", "complete")

        # With a list for one environment, the site refuses the others.
        await cli(site, "site connect --environment dev")
        await attach(hybrid, "side", sites=["plant-1"])
        files = repository("side", private, erp)
        reasons = await explanations(hub, site, "side", files, "outbound_list_required")
        assert "side has no allow list" in reasons[2]


async def test_a_site_that_trusts_its_hub_still_holds_a_credentials_new_destination(
    hybrid, tmp_path
):
    hub, east = hybrid.hub, hybrid.sites["east"]
    bindings = f"{API}/environments/held/credential-bindings"
    async with server() as erp, server() as other:
        intended, theft = (repository("held", tmp_path, target) for target in (erp, other))
        assert (await east.read("sites"))["uplink"]["trust"] == "full"
        await hub.put(f"{API}/credentials/held/erp-token", {"value": "hub-secret"})
        await hub.post(bindings, {"credential": "erp-token", "destinations": [erp.address]})
        await attach(hybrid, "held", sites=["east"])
        reasons = await explanations(hub, east, "held", theft, "credential_not_approved")
        assert f"--to {other.address}` at the hub" in reasons[1]
        await hub.deployed(intended, "held")
        await rollout(hybrid, "held", "complete")

        # The hub's bindings do not apply to the site's own value.
        await east.put(f"{API}/credentials/held/erp-token", {"value": "east-secret"})
        await hub.post(bindings, {"credential": "erp-token", "destinations": ["127.0.0.1"]})
        for reason in await explanations(hub, east, "held", theft, "credential_not_approved"):
            assert f"--to {other.address}` at the site" in reason
        approval = {"credential": "erp-token", "destinations": [other.address]}
        relayed = await hub.request(
            "POST", bindings, json=approval, headers={"Molecule-Site": "east"}
        )
        assert relayed.status_code == 403
        await run(east, "held", "export")

        await hub.deployed(intended, "held")
        await rollout(hybrid, "held", "complete")
        assert (await east.read("sites"))["uplink"]["blocked_changes"] == []
        assert (await east.post(bindings, {"credential": "erp-token", "mode": "remove"})).is_success
        assert "binding_refused" in (await run(east, "held", "export")).text
        assert [token for token, _ in erp.received] == ["Bearer east-secret"]
        assert other.received == []
    await hub.request("DELETE", f"{API}/environments/held/sites")
