"""Outbound allow lists and the limits on worker nodes, with one voter and one worker node."""

import asyncio
import json
import os
import sys
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
import pytest_asyncio

from molecule.cli.local.serve import load_config
from molecule.model.errors import Forbidden, StaleToken
from molecule.node.certificates import node_certificate
from molecule.rpc import errors
from molecule.rpc.document_service import DocumentsClient
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.pki import certificate_signing
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from molecule.wire.v1.peer_link_pb2_grpc import PeerLinkStub
from molecule.wire.v1.peer_pb2_grpc import PeerStub
from tests.cluster import environments, members, processes
from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success, wait_for

pytestmark = pytest.mark.asyncio(loop_scope="session")

LARGE = "x" * 400_000
TWICE = processes.BLIND.replace("process: blind", "process: twice").replace("5s", "60s") + (
    "  - {id: again, type: http.request, connection: target, path: '/told/${name}'}\n"
)
CALLS = processes.NOTHING.replace("process: nothing", "process: calls").replace(
    "{id: note, type: log, message: ran}",
    "{id: call, type: dispatch, process: pads, wait: true}, "
    "{id: size, type: map, to: {size: $length(padding)}}",
)
PADS = processes.NOTHING.replace("process: nothing", "process: pads").replace(
    "{id: note, type: log, message: ran}", "{id: pad, type: map, to: {padding: padding & 'y'}}"
)


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def pair(tmp_path_factory):
    """The voter is drained, so that the worker node n2 runs everything."""
    async with Cluster(tmp_path_factory.mktemp("pair"), nodes=1, worker_nodes=1) as made:
        for name in ("shop", "trial"):
            await made.deployed(shop(made, name), name)
        await made.deployed(environments.queued(target=made.recorder.url), "queued")
        await members.drain(made, "n1")
        await members.drained(made, "n1")
        yield made


def shop(cluster, name):
    settings = {"environment": name, "connections": {"target": {"base_url": cluster.recorder.url}}}
    return {
        "processes/twice.yaml": TWICE,
        "processes/calls.yaml": CALLS,
        "processes/pads.yaml": PADS,
        "connections/target.yaml": "connection: target\nconnector: http\n",
        f"environments/{name}.yaml": json.dumps(settings),
    }


async def start(cluster, process, environment="shop", **fields):
    body = {"process": process, "environment": environment, "input": fields}
    key = cluster.name("key")
    answer = await retry_until_success(lambda: cluster.post("/api/v1/executions", body, key=key))
    return answer.json()["execution"]


async def outbound(cluster, *arguments):
    environ = {**os.environ, "MOLECULE_CONTEXT": str(cluster.local.files.folder / "context.json")}
    command = (sys.executable, "-m", "molecule", "environment", "outbound", *arguments)
    child = await asyncio.create_subprocess_exec(
        *command, "-o", "json", env=environ, stdout=asyncio.subprocess.PIPE
    )
    printed, _ = await child.communicate()
    assert child.returncode == 0
    return json.loads(printed)


@asynccontextmanager
async def as_worker_node(cluster):
    config = load_config(cluster.place("n2").config, {})
    channels = PeerChannels(node_certificate.load(config), limits=config.limits)
    channel = channels.channel_to("n1", cluster.place("n1").rpc)
    try:
        yield PeerStub(channel), DocumentsClient(channel, limits=config.limits), channel
    finally:
        await channels.close()


def stored_digests(cluster):
    paths = (cluster.place("n1").data / "documents").glob("??/*")
    return [path.parent.name + path.name for path in paths]


async def logged_by_worker(cluster):
    async def look():
        return "outbound_list_changed" in cluster.log("n2") or None

    await wait_for(look, "the worker to receive the list", 60, lambda: None)


async def ask(call):
    with errors.translate_errors():
        return await call


async def test_a_changed_list_reaches_a_running_execution_and_stops_deployments(pair):
    name = pair.name("running")
    with pair.recorder.hold(name) as hold:
        execution = await start(pair, "twice", name=name)
        await hold.reached()
        assert (await outbound(pair, "set", "shop", "--host", "*.example.com"))["restricted"]
        await logged_by_worker(pair)
    shown = await pair.ended(execution)
    assert (shown["state"], shown["node"]) == ("FAILED", "n2")
    assert "molecule environment outbound allow shop --host 127.0.0.1" in json.dumps(shown)

    for answer in (
        await pair.post("/api/v1/apply", {"files": shop(pair, "shop")}, environment="shop"),
        await pair.post(
            "/api/v1/processes/twice/promote", {"from_environment": "trial", "environment": "shop"}
        ),
    ):
        assert answer.is_client_error
        assert "outbound allow shop --host 127.0.0.1" in answer.text

    allowed = await outbound(pair, "allow", "shop", "--host", "127.0.0.1")
    assert allowed["hosts"] == ["*.example.com", "127.0.0.1"]
    await pair.deployed(shop(pair, "shop"), "shop")
    await pair.all_completed([await start(pair, "twice", name=pair.name("allowed"))])


async def test_a_refused_route_stops_an_apply_but_not_a_rollback(pair):
    files = shop(pair, "routed")
    settings = json.loads(files["environments/routed.yaml"])
    settings["connections"]["hook"] = {"base_url": pair.fragile.url}
    settings["routes"] = {"team": {"by": "webhook", "connection": "hook", "path": "/told/team"}}
    files["environments/routed.yaml"] = json.dumps(settings)
    files["connections/hook.yaml"] = "connection: hook\nconnector: http\n"
    await pair.deployed(files, "routed")
    await pair.deployed(files | {"processes/twice.yaml": TWICE + "# changed\n"}, "routed")
    entries = {"hosts": ["127.0.0.1"], "ports": [pair.recorder.url.rpartition(":")[2]]}
    await retry_until_success(lambda: pair.put("/api/v1/environments/routed/outbound", entries))

    applied = await pair.post("/api/v1/apply", {"files": files}, environment="routed")
    assert "routes.team: the outbound allow list of routed refuses" in applied.text
    tested = await pair.post("/api/v1/routes/routed/team/test", {})
    assert {item["error_code"] for item in tested.json()["items"]} == {"outbound_refused"}
    rolled_back = await pair.post("/api/v1/processes/twice/rollback", {"environment": "routed"})
    assert rolled_back.is_success


async def test_a_worker_node_gets_the_large_documents_and_queues_of_its_work(pair):
    rows = [{"id": number, "text": "r" * 2_000} for number in range(200)]
    name = pair.name("queued")
    for padding in "ab":
        rows[0]["text"] = padding
        await pair.all_completed([await start(pair, "compares", "queued", rows=rows)])
    await pair.all_completed(
        [
            await start(pair, "calls", padding=LARGE),
            await start(pair, "hands", "queued", names=[name]),
        ]
    )

    async def taken():
        return pair.recorder.count(name) or None

    await wait_for(taken, "the queue's item", 60, lambda: None)


async def test_a_worker_node_reads_nothing_of_other_work(pair):
    name = pair.name("held")
    async with as_worker_node(pair) as (peer, documents, channel):
        with pytest.raises(Forbidden, match="cannot take part in Raft"):
            await ask(PeerLinkStub(channel).Link().read())
        known = set(stored_digests(pair))
        await pair.all_completed([await start(pair, "pads", padding=LARGE * 2)])
        digests = set(stored_digests(pair)) - known
        with pair.recorder.hold(name) as hold:
            execution = await start(pair, "twice", name=name)
            await hold.reached()
            own = p.PackageRequest(owner="environment/shop", slot="settings")
            assert b"shop" in (await ask(peer.Package(own))).content
            for owner, slot in (
                ("environment/trial", "settings"),
                ("credentials:trial", "sealed"),
                ("credentials:shop", "sealed"),
                (execution, "input"),
            ):
                with pytest.raises(Forbidden, match="no work assigned"):
                    await ask(peer.Package(p.PackageRequest(owner=owner, slot=slot)))
            with pytest.raises(Forbidden, match="not a voter"):
                await documents.missing(0)
            with pytest.raises(Forbidden, match="not a voter"):
                await ask(peer.Triggers(p.TriggersRequest()))
            with pytest.raises(StaleToken):
                await ask(peer.Dispatch(w.DispatchAsk(execution=execution, environment="test")))
        await pair.all_completed([execution])
        # The node may read back the result that it wrote, but not the finished work's input.
        reads = await asyncio.gather(*map(documents.get, digests), return_exceptions=True)
        assert {type(read) for read in reads} == {Forbidden, bytes}


async def test_a_worker_node_gets_each_credential_with_the_work_that_uses_it(pair):
    files = {"environments/keyed.yaml": "environment: keyed\nconnections:\n"}
    for name in ("first", "second"):
        await pair.put(f"/api/v1/credentials/keyed/{name}-key", {"value": name * 8})
        files["environments/keyed.yaml"] += f"  {name}: {{credential: {name}-key}}\n"
        files[f"connections/{name}.yaml"] = f"connection: {name}\nconnector: data\n"
        files[f"processes/{name}.yaml"] = (
            f"molecule: 2\nprocess: {name}\n"
            f"steps: [{{id: sign, type: data.sign, connection: {name}, from: iban}}]\n"
        )
    await pair.deployed(files, "keyed")

    async def signed(process):
        execution = await start(pair, process, "keyed", iban="DE02")
        shown = await pair.ended(execution)
        assert (shown["state"], shown["node"]) == ("COMPLETED", "n2")
        result = (await pair.get(f"/api/v1/executions/{execution}/result")).json()
        return result | {"execution": None}

    before = await signed("first")
    assert await signed("second") != before
    assert await signed("first") == before
    await pair.put("/api/v1/credentials/keyed/first-key", {"value": "rotated" * 8})
    tested = await pair.post("/api/v1/connections/keyed/second/test", {})
    assert [item["result"] for item in tested.json()["items"]] == ["ok", "ok"]
    assert await signed("first") != before


async def test_a_removed_node_is_refused_on_an_open_connection(pair):
    async with as_worker_node(pair) as (peer, documents, _):
        assert (await ask(peer.Members(p.MembersRequest()))).leader == "n1"
        await retry_until_success(lambda: pair.post("/api/v1/nodes/n1/undrain", {}))
        await members.drain(pair, "n2")
        await members.drained(pair, "n2")
        await retry_until_success(lambda: pair.post("/api/v1/cluster/leave/n2", {}))
        with pytest.raises(Forbidden, match="removed"):
            await ask(peer.Members(p.MembersRequest()))
        with pytest.raises(Forbidden, match="removed"):
            await documents.get("0" * 64)

    async def stopped():
        return "removed from the cluster" in pair.log("n2") or None

    await wait_for(stopped, "the node to learn of its removal", 60, lambda: pair.log("n2")[-500:])

    request = certificate_signing.create_request("n2")
    token = (await pair.post("/api/v1/cluster/tokens", {})).json()["token"]
    _, cluster, _, secret = token.split("_", 3)
    requests = dict.fromkeys(("node_request", "gateway_request"), request.request_pem.decode())
    body = {"cluster": cluster, "secret": secret, "node": "n2", **requests}
    joined = (await pair.post("/api/v1/cluster/join", body)).json()
    async with as_worker_node(pair) as (peer, _, _):
        with pytest.raises(Forbidden, match="earlier node named n2"):
            await ask(peer.Members(p.MembersRequest()))
    files = load_config(pair.place("n2").config, {}).tls
    await asyncio.to_thread(Path(files.certificate).write_text, joined["node_certificate"])
    await asyncio.to_thread(Path(files.key).write_bytes, request.key_pem)
    async with as_worker_node(pair) as (peer, _, _):
        assert (await ask(peer.Members(p.MembersRequest()))).leader == "n1"
