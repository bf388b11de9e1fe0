"""A hub's users learn what a site cannot serve or reach."""

import socket

import pytest

from tests.cluster.hybrid.harness import Hybrid, Spec
from tests.cluster.hybrid.test_deployment import API, apply, attach, rollout
from tests.cluster.polling import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

PROBING = {"MOLECULE_NETWORK__AUTOMATIC_PROBES": "true"}
SITES = {"east": Spec(site={"send_to": ["hub"]}, environ=PROBING)}
FILES = {
    "processes/push.yaml": """
molecule: 2
process: push
trigger: {type: http.listen, path: /push, via_hub: true, dedup: none}
steps:
  - {id: get, type: http.request, method: GET, connection: crm, path: /}
  - {id: send, type: site.send, site: west, process: count}
""",
    "processes/report.yaml": """
molecule: 2
process: report
steps: [{id: send, type: site.send, site: hub, process: count}]
""",
    "processes/count.yaml": """
molecule: 2
process: count
trigger: {type: site, from: [east]}
steps: [{id: note, type: log, message: arrived}]
""",
    "connections/crm.yaml": "connection: crm\nconnector: http",
}
SETTINGS = """
environment: prod
triggers: {push: on, count: on}
sites: {east: {connections: {crm: {base_url: "http://ADDRESS"}}}}
"""


async def test_the_hub_learns_what_a_site_cannot_serve_or_reach(tmp_path):
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{refusing.getsockname()[1]}"
        files = FILES | {"environments/prod.yaml": SETTINGS.replace("ADDRESS", address)}
        async with Hybrid(tmp_path, SITES) as hybrid:
            hub, east = hybrid.hub, hybrid.sites["east"]
            await attach(hybrid, "prod", sites=["east"])
            await hub.deployed(files, "prod")
            listeners, send_to = (await rollout(hybrid, "prod", "complete"))["east"]["warnings"]
            assert "add prod/push to the setting `site.listeners`" in listeners
            assert "add west to the setting `site.send_to`" in send_to

            plan = (await apply(hub, "prod", files, "apply/plan")).json()
            assert f"push: crm is unreachable from site east (tcp: {address})" in plan["warnings"]

            listed = await hub.request("GET", f"{API}/network", headers={"Molecule-Site": "east"})
            (item,) = listed.json()["items"]
            assert f"{item['host']}:{item['port']}" == address

            # The hub has the receiving process, but does not run it.
            body = {"process": "report", "environment": "prod", "input": {}}
            assert (await east.post(f"{API}/executions", body, wait="30s")).is_success

            async def refusal():
                (outbox,) = (await east.read("site-outbox"))["items"]
                return outbox if outbox["error_code"] else None

            outbox = await wait_for(refusal, "the hub's refusal", 30, lambda: None)
            assert (outbox["error_code"], outbox["depth"]) == ("sites_only", 1)
