"""Network dependencies are listed and probed from voters and worker nodes."""

import contextlib
import json
from dataclasses import replace

import pytest
import pytest_asyncio
import yaml

from molecule.cli.local.local_cluster import LocalCluster
from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success, wait_for
from tests.fakes.probe_targets import PrivateCa, closed_port, serving

pytestmark = pytest.mark.asyncio(loop_scope="session")

ORDERS = """
molecule: 2
process: orders
owner: sales
steps:
  - {id: send, type: http.request, connection: erp, follow_redirects: true}
"""


class ProbingCluster(Cluster):
    """A voter and a worker node that probe every second. Nothing is deployed at first."""

    def __init__(self, folder):
        super().__init__(folder, nodes=1, worker_nodes=1)
        self._layout = replace(self._layout, labels={"n1": {"near": "erp"}})

    def opened(self, place):
        for node in place.nodes:
            settings = yaml.safe_load(node.config.read_text())
            settings["network"] = {"probe_interval_ms": 1000}
            node.config.write_text(yaml.safe_dump(settings))
        return LocalCluster(place)

    async def apply(self):
        pass


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("network")
    ca = PrivateCa(folder)
    async with contextlib.AsyncExitStack() as stack:
        stack.enter_context(pytest.MonkeyPatch.context()).delenv(
            "MOLECULE_NETWORK__AUTOMATIC_PROBES"
        )
        made = await stack.enter_async_context(ProbingCluster(folder))
        made.ca, made.closed = ca, stack.enter_context(closed_port())
        made.erp = await stack.enter_async_context(serving(tls=ca.server_context(days=7)))
        secret = {"value": ca.issue("client", days=3).read_text()}
        await retry_until_success(lambda: made.put("/api/v1/credentials/shop/mine", secret))
        await made.deployed(shop(made, made.erp), "shop")
        yield made


def shop(cluster, port):
    erp = {"base_url": f"https://127.0.0.1:{port}", "ca": str(cluster.ca.path)}
    settings = {
        "environment": "shop",
        "connections": {
            "erp": erp | {"certificate": "mine"},
            "chat": {"base_url": f"http://127.0.0.1:{cluster.closed}"},
        },
        "routes": {"team": {"by": "webhook", "connection": "chat", "alerts": ["page"]}},
    }
    return {
        "processes/orders.yaml": ORDERS,
        "connections/erp.yaml": "connection: erp\nconnector: http\n",
        "connections/chat.yaml": "connection: chat\nconnector: http\n",
        "environments/shop.yaml": json.dumps(settings),
    }


async def test_periodic_probes_fill_the_list_and_the_metrics(cluster):
    async def probed():
        report = await cluster.read("network", environment="shop")
        statuses = [[each["status"] for each in item["probes"]] for item in report["items"]]
        return report if statuses == [["failed", "failed"], ["ok", "ok"]] else None

    report = await wait_for(probed, "probes from both nodes", 60, lambda: cluster.log("n1"))
    chat, erp = report["items"]
    assert (chat["routes"], chat["probes"][0]["failed_stage"]) == (["team"], "tcp")
    assert erp["processes"] == [{"process": "orders", "owner": "sales"}]
    assert [each["kind"] for each in erp["certificates"] if each["expires_at_ms"]] == [
        "server",
        "client",
        "ca",
    ]
    assert "client" not in [each["kind"] for each in erp["probes"][1]["certificates"]]
    assert report["run_time"][0]["description"] == "the targets of HTTP redirects"

    address = f'connection="erp",destination="127.0.0.1:{cluster.erp}",environment="shop"'
    expected = (
        f'molecule_network_reachable{{{address},node="n2"}} 1.0',
        f'destination="127.0.0.1:{cluster.closed}",environment="shop",node="n1"}} 0.0',
        f'molecule_network_probe_seconds{{{address},node="n2",stage="tls"}}',
        f'molecule_network_certificate_expiry_timestamp_seconds{{{address},kind="server"}}',
    )

    async def published():
        text = (await cluster.get("/metrics")).text
        return all(line in text for line in expected) or None

    await wait_for(published, "the probe metrics", 60, lambda: expected)


async def test_a_plan_probes_a_new_destination_and_warns(cluster):
    body = {"files": shop(cluster, cluster.closed)}
    plan = await retry_until_success(
        lambda: cluster.post("/api/v1/apply/plan", body, environment="shop")
    )
    (advice,) = plan.json()["placement"]
    assert (advice["process"], advice["better"]) == ("orders", [])
    assert [(each["kind"], each["location"]) for each in advice["problems"]] == [
        ("unreachable", "n1"),
        ("unreachable", "n2"),
    ]


async def test_unknown_names_are_rejected(cluster):
    assert (await cluster.get("/api/v1/network", environment="nowhere")).status_code == 404
    assert (await cluster.post("/api/v1/network/probe", {"connection": "x"})).status_code == 404


async def test_a_probe_on_demand_obeys_the_allow_list_on_every_node(cluster):
    path = "/api/v1/environments/shop/outbound"
    await retry_until_success(lambda: cluster.put(path, {"hosts": ["other.test"]}))
    reply = await retry_until_success(
        lambda: cluster.post("/api/v1/network/probe", {"connection": "erp"})
    )
    (erp,) = reply.json()["items"]
    assert [each["failed_stage"] for each in erp["probes"]] == ["allow_list", "allow_list"]
