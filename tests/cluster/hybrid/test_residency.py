"""Data stays at a site unless the site shares it, and the hub controls a site only as allowed.

The tests share one hub and two sites, and run in order.
"""

import asyncio
import re
from dataclasses import dataclass, field
from functools import partial
from typing import get_args

import httpx2
import jsonschema
import pytest
import pytest_asyncio
import yaml

from molecule.cli.client.api_client import ClusterClient
from molecule.cli.main import main
from molecule.cli.server import startup
from molecule.client import context_file
from molecule.model.operations.catalog import relayed_operations
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.settings.hybrid_settings import Allowed, Shared
from tests.cluster.hybrid import field_markers, markers, office
from tests.cluster.hybrid.harness import Hybrid, Member, Spec
from tests.cluster.hybrid.markers import ENVIRONMENT, MARKERS, PREFIX, Planted, found_in
from tests.cluster.hybrid.office_requests import Round
from tests.cluster.hybrid.tap import LinkTap
from tests.cluster.polling import retry_until_final, retry_until_success, wait_for
from tests.components.marked_fields import fields_in

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]


@dataclass
class RelayedSite:
    """A site with planted markers, as seen through its hub."""

    hybrid: Hybrid
    name: str
    tap: LinkTap
    planted: Planted
    openapi: dict
    responses: bytearray = field(default_factory=bytearray)

    @property
    def site(self) -> Member:
        return self.hybrid.sites[self.name]

    async def send(self, method: str, path: str, body=None, **headers: str) -> httpx2.Response:
        headers = {"molecule-site": self.name, **headers}
        response = await self.hybrid.hub.request(
            method, f"/api/v1/{path}", json=body, headers=headers
        )
        self.responses += response.content
        return response

    async def get(self, path: str) -> dict:
        return self._valid(await retry_until_success(lambda: self.send("GET", path)))

    async def post(self, path: str, **body) -> dict:
        return self._valid(await self.send("POST", path, body))

    def _valid(self, response: httpx2.Response) -> dict:
        """Return the body of a successful response, which must match its route's schema."""
        assert response.is_success, response.text
        request = response.request
        route = next(
            methods[request.method.lower()]
            for template, methods in self.openapi["paths"].items()
            if re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", template), request.url.path)
            and request.method.lower() in methods
        )
        schema = route["responses"][str(response.status_code)]["content"]["application/json"]
        root = {**schema["schema"], "components": self.openapi["components"]}
        jsonschema.Draft202012Validator(root).validate(response.json())
        return response.json()


async def deploy(hybrid: Hybrid, files: dict[str, str]) -> None:
    """Apply the files at the hub, and wait until both sites run them."""
    await hybrid.hub.deployed(files, ENVIRONMENT)
    rollouts = []

    async def is_complete() -> bool | None:
        rollouts.append(await hybrid.hub.read(f"environments/{ENVIRONMENT}/rollout"))
        return rollouts[-1]["state"] == "complete" or None

    await wait_for(is_complete, "the rollout", 90, lambda: rollouts[-1])


async def _relayed_site(hybrid: Hybrid, name: str) -> RelayedSite:
    site, tap = hybrid.sites[name], await LinkTap.install(hybrid, name)
    openapi = (await hybrid.hub.get("/api/openapi.json")).json()
    return RelayedSite(hybrid, name, tap, await markers.plant(site), openapi)


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def sites(tmp_path_factory):
    policy = {"send_to": ["hub"]}
    backups = {"backup": {"to": str(tmp_path_factory.mktemp("backups"))}}
    specs = {"clinic": Spec(nodes=3, site=policy), "lab": Spec(site=policy, settings=backups)}
    async with Hybrid(tmp_path_factory.mktemp("residency"), specs) as hybrid:
        await hybrid.hub.deployed(markers.HUB_FILES, "central")
        await hybrid.hub.put(f"/api/v1/environments/{ENVIRONMENT}/sites", {"sites": list(specs)})
        await deploy(hybrid, markers.repository(hybrid.sites))
        yield await asyncio.gather(*(_relayed_site(hybrid, name) for name in specs))


@pytest.fixture
def clinic(sites) -> RelayedSite:
    """The site of three voters, with the default policy."""
    return sites[0]


@pytest.fixture
def lab(sites) -> RelayedSite:
    """The single-node site, whose policy the tests change."""
    return sites[1]


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def lab_with_office(sites) -> RelayedSite:
    """The single-node site, with a second environment that has its own markers."""
    await office.plant(sites[1].hybrid.hub, sites[1].site)
    return sites[1]


async def read_everything(relayed: RelayedSite) -> None:
    get, executions = relayed.get, relayed.planted.executions
    for path in (
        "cluster",
        "nodes/n1",
        "failures",
        "activity",
        "balances",
        "executions?sort=process&limit=2",
    ):
        await get(path)
    for path in ("executions", "nodes", "environments", "triggers", "connections", "processes"):
        assert (await get(path))["items"]
    for path in (f"triggers/{ENVIRONMENT}/imports", f"connections/{ENVIRONMENT}/target"):
        await get(path)
    await get(f"environments/{ENVIRONMENT}")
    await get("processes/awaits")
    await get("network")
    await get("records")
    for name, execution in executions.items():
        for part in ("", "/timeline", "/steps", "/progress", "/balance", "/why", "/result"):
            await get(f"executions/{execution}{part}")
        await get(f"executions/{execution}/failed-step")
        await get(f"executions/{execution}/repeats")
        if name != "imports":  # The properties of this document include its file's name.
            await get(f"executions/{execution}/documents")
    # Only the site can serve this file, unless its policy releases payloads.
    rejected = await relayed.send("GET", f"executions/{executions['rejects']}/rejected-rows")
    assert rejected.status_code in {200, 403}, rejected.text
    for doubt in (await get(f"executions/{executions['doubts']}"))["doubts"]:
        path = f"executions/{executions['doubts']}/in-doubt-request?effect={doubt['effect_key']}"
        assert (await get(path))["outcome"] == "found"
    for kind in ("deadletters", "approvals", "alerts", "bulk-actions", "cluster/postmortems"):
        for item in (await get(kind))["items"]:
            await get(f"{kind}/{item['id']}")
    queues = (await get("queues"))["items"]
    assert "admissions" in [queue["queue"] for queue in queues]
    for queue in queues:
        if queue["environment"] == ENVIRONMENT and not queue["collects"]:
            assert (await get(f"queues/{ENVIRONMENT}/{queue['queue']}"))["items"]


async def control_everything(relayed: RelayedSite) -> None:
    post, executions = relayed.post, relayed.planted.executions
    (doubt,) = (await relayed.get(f"executions/{executions['doubts']}"))["doubts"]
    answers = [{"effect": doubt["effect_key"], "answer": "fail"}]
    resolved = await post(f"executions/{executions['doubts']}/resolve", answers=answers)
    assert resolved["state"] != "IN_DOUBT"
    cancelled = await post(f"executions/{executions['blocked']}/cancel")
    assert cancelled["state"] == "CANCELLED"
    assert (await post(f"executions/{executions['fails']}/resume", plan=True))["step"]
    edit = await relayed.send(
        "POST", f"executions/{executions['fails']}/retry-edited", {"plan": True}
    )
    assert edit.status_code in {200, 403}, edit.text  # It needs a policy that releases payloads.
    retry = await post(f"executions/{executions['fails']}/retry?wait=60s")
    assert (retry["state"], retry["error"]["code"]) == ("FAILED", "NO_BED")
    release = await relayed.send("POST", f"executions/{executions['asks']}/release", {})
    assert release.json()["code"] == "wrong_state"
    replication = await relayed.send("GET", f"replications/{ENVIRONMENT}/imports")
    assert replication.json()["code"] == "not_found"
    assert "site.allow" in (await relayed.send("GET", "syncs")).json()["detail"]
    failed = await relayed.send("GET", f"executions/{executions['fails']}")
    replayed = await post("processes/fails/replay", version=failed.json()["version"])
    assert (replayed["done"] > 0, replayed["examples"]) == (True, [])
    first, second = relayed.planted.dead_letters
    assert (await post(f"deadletters/{first}/redrive"))["state"] == "redriven"
    assert (await post(f"deadletters/{second}/discard", reason="old"))["state"] == "discarded"
    for target in ("processes/fails", f"triggers/{ENVIRONMENT}/imports"):
        await post(f"{target}/resume")
        await post(f"{target}/pause")
    assert (await post(f"connections/{ENVIRONMENT}/target/resume"))["steered"] == ""
    selection = {"action": "retry", "filter": {"process": "fails"}}
    assert (await post("bulk-actions", **selection, plan=True))["matching"]
    bulk = await post("bulk-actions", **selection, rate="1/h")
    await relayed.get(f"bulk-actions/{bulk['id']}/items")
    await relayed.send("POST", f"bulk-actions/{bulk['id']}/stop", {})
    alert = (await relayed.site.post("/api/v1/alerts/test", {"reason": f"{PREFIX}reason"})).json()
    await relayed.get(f"alerts/{alert['id']}")
    await relayed.send("POST", f"alerts/{alert['id']}/acknowledge", {})
    erase = f"environments/{ENVIRONMENT}/erase"
    person = {"key_name": "patient", "key_value": "unknown"}
    assert "--allow erase" in (await relayed.send("POST", erase, person)).json()["detail"]
    policy = "/api/v1/uplink/policy"
    (await relayed.site.post(policy, {"add": {"allow": ["erase"]}})).raise_for_status()
    assert (await post(erase, executions=list(executions.values()), plan=True))["summary"]
    assert (await post(erase, **person))["complete"]
    (await relayed.site.post(policy, {"remove": {"allow": ["erase"]}})).raise_for_status()


def files_of(hub: Member) -> bytes:
    """Return the contents of all of the hub's files, including its logs."""
    files = [path for path in hub.local.files.folder.rglob("*") if path.is_file()]
    assert {"state.db", "log.jsonl"} <= {path.name for path in files}
    return b"\n".join(path.read_bytes() for path in files)


async def own_api_of(hub: Member) -> bytes:
    paths = ["sites", "sites/clinic", "site-executions", "site-alerts", "site-usage", "alerts"]
    paths += ["executions", "audit?limit=500", f"environments/{ENVIRONMENT}/rollout"]
    responses = [await hub.request("GET", f"/api/v1/{path}") for path in paths]
    responses.append(await hub.get("/metrics"))
    return b"\n".join(response.raise_for_status().content for response in responses)


async def set_policy(relayed: RelayedSite, **change) -> None:
    """Replace the site's policy without a restart, and forget what crossed the link before."""
    response = await relayed.site.post("/api/v1/uplink/policy", {"reset": True, **change})
    assert response.is_success, response.text
    relayed.tap.clear()
    relayed.responses.clear()


async def restart_with(relayed: RelayedSite, **settings) -> None:
    config = relayed.site.place("n1").config
    config.write_text(yaml.safe_dump(yaml.safe_load(config.read_text()) | {"site": settings}))
    await relayed.site.kill("n1")
    relayed.tap.clear()
    relayed.responses.clear()
    await relayed.site.start("n1")
    await relayed.hybrid.reconnect(relayed.name)


async def test_no_marker_leaves_a_site_by_default_even_under_failover(clinic):
    await read_everything(clinic)
    leader = await clinic.site.leader()
    await clinic.site.kill(leader)
    await clinic.site.leader(other_than=leader)
    await clinic.get("cluster?fresh=true")
    await control_everything(clinic)
    await clinic.site.start(leader)  # The cluster records the loss of its earlier incarnation.
    files = markers.repository(clinic.hybrid.sites)
    files["processes/rejects.yaml"] = files["processes/rejects.yaml"].replace("NO_BED", "FULL")
    await deploy(clinic.hybrid, files)
    await read_everything(clinic)

    traffic, hub = clinic.tap.traffic(), clinic.hybrid.hub
    by_default = {name for name, each in relayed_operations().items() if not each.relay.opt_in}
    assert {name.decode() for name in re.findall(rb'"operation":"(\w+)"', traffic)} >= by_default
    for method in (b"monitoring.report", b"deployment.deploy", b"events.deliver", b"relay.submit"):
        assert method in traffic
    assert found_in(traffic) == set()
    assert found_in(clinic.responses + await own_api_of(hub)) == set()
    assert found_in(files_of(hub)) == set()


async def test_a_viewer_the_metrics_and_the_audit_log_get_no_marker(lab):
    site, queue = lab.site, f"queues/{ENVIRONMENT}/{PREFIX}queue"
    for action in ("pause", "resume"):
        (await site.post(f"/api/v1/{queue}/{action}", {})).raise_for_status()
    token = (await site.post("/api/v1/tokens", {"name": "viewer", "role": "viewer"})).json()
    viewer = {"authorization": f"Bearer {token['token']}"}
    paths = ["executions", "queues", "site-outbox", "cluster", "cluster/changes", "failures"]
    for execution in lab.planted.executions.values():
        paths += [
            f"executions/{execution}{part}"
            for part in ("", "/timeline", "/steps", "/why", "/failed-step")
        ]

    async def read(**headers: str) -> bytes:
        responses = [await site.request("GET", f"/api/v1/{p}", headers=headers) for p in paths]
        return b"".join(response.raise_for_status().content for response in responses)

    assert found_in(await read()) >= MARKERS["business_keys"]
    assert found_in(await read(**viewer)) == {"reason"}
    assert (await site.request("GET", f"/api/v1/{queue}", headers=viewer)).status_code == 403
    metrics, audit = await site.get("/metrics"), await site.get("/api/v1/audit?limit=500")
    assert 'queue="admissions"' in metrics.text
    assert found_in(metrics.content + audit.content) == {"reason"}


async def test_a_search_cannot_confirm_a_guess(clinic):
    execution = clinic.planted.executions["asks"]
    for query in ("key=guess", "track.patient=guess"):
        assert (await clinic.send("GET", f"executions?{query}")).status_code == 403
    assert (await clinic.get("executions?q=marker"))["items"] == []
    assert (await clinic.site.read("executions", q="marker"))["items"]
    assert (await clinic.get(f"executions?q={execution}"))["items"]


async def test_a_trace_lists_the_sites_that_do_not_share_their_keys(clinic):
    trace = await clinic.hybrid.hub.read("records", **{"track.patient": "guess"})

    assert trace["items"] == trace["sites_searched"] == []
    assert [each["site"] for each in trace["sites_not_searched"]] == ["clinic", "lab"]
    assert all("`business_keys`" in each["reason"] for each in trace["sites_not_searched"])


async def test_a_change_is_authorized_and_audited_on_both_sides(clinic):
    hub, path = clinic.hybrid.hub, f"executions/{clinic.planted.executions['asks']}/cancel"

    async def cancel_as(role: str, environment: str) -> int:
        body = {"name": f"{role}-{environment}", "role": role, "environment": environment}
        token = (await hub.post("/api/v1/tokens", body)).json()["token"]
        response = await clinic.send(
            "POST", path, {"reason": "duplicate"}, authorization=f"Bearer {token}"
        )
        assert token.encode() not in clinic.tap.traffic()
        return response.status_code

    assert await cancel_as("viewer", ENVIRONMENT) == 403
    assert await cancel_as("operator", "other") == 403
    assert await cancel_as("operator", ENVIRONMENT) == 200

    actor = f"token:operator-{ENVIRONMENT}"
    at_hub = (await hub.read("audit", actor=actor))["items"][0]
    at_site = (await clinic.site.read("audit", actor=f"hub:{actor}"))["items"][0]
    assert (at_hub["action"], at_hub["details"]["site"]) == ("execution.cancel", "clinic")
    assert (at_site["action"], at_site["reason"]) == ("execution.cancel", "duplicate")
    assert at_site["request"] == at_hub["request"]


async def test_no_other_request_reaches_the_site_or_acts_on_the_hub(clinic):
    for method, path, body in (
        ("GET", "users", None),
        ("GET", "events", None),
        ("POST", "tokens", {"name": "escaped", "role": "admin"}),
        ("POST", "cluster/maintenance", {"mode": "refuse"}),
        ("POST", f"connections/{ENVIRONMENT}/target/trip", {}),
        ("POST", "executions", {"process": "completes", "input": {}}),
    ):
        assert (await clinic.send(method, path, body)).status_code == 403, path
    assert (await clinic.hybrid.hub.status())["maintenance"]["mode"] == "off"
    assert (await clinic.send("GET", "cluster", **{"molecule-site": "nowhere"})).status_code == 404
    at_a_site = await clinic.site.request(
        "GET", "/api/v1/cluster", headers={"molecule-site": "lab"}
    )
    assert "is not a hub" in at_a_site.json()["detail"]

    clinic.tap.cut()
    offline = await clinic.send("GET", "cluster")
    assert (offline.status_code, offline.json()["code"]) == (503, "link_down")


@pytest.mark.parametrize("kind", MARKERS)
async def test_each_opt_in_reveals_its_own_markers_and_no_others(lab, kind):
    await set_policy(lab, add={"share": [kind]})

    await read_everything(lab)
    if kind == "business_keys":
        (key,) = (await lab.get(f"executions/{lab.planted.executions['rejects']}"))["track"].items()
        trace = await lab.hybrid.hub.read("records", **{f"track.{key[0]}": key[1]})
        assert ("lab", "rejected") in {(one["site"], one["outcome"]) for one in trace["items"]}

    assert found_in(lab.responses) == found_in(lab.tap.traffic()) == MARKERS[kind]
    assert found_in(files_of(lab.hybrid.hub)) == set()
    assert (await lab.get("executions?q=marker"))["items"] == []
    body = {"process": "completes", "input": {"prefix": "p"}}
    submission = await lab.send("POST", "executions?wait=60s", body)
    assert submission.status_code == (200 if kind == "payloads" else 403)


async def change_policy(relayed: RelayedSite, options: str, exit_code: int = 0) -> None:
    words = ["site", "policy", "set", *options.split(), "--context", str(relayed.site.context_file)]
    assert await asyncio.to_thread(main, words) == exit_code


def needing_an_opt_in() -> set[str]:
    return {name for name, each in relayed_operations().items() if each.relay.opt_in}


async def test_the_opt_ins_of_one_environment_allow_nothing_in_another(lab_with_office):
    await set_policy(lab_with_office, policy="full", environment=ENVIRONMENT)

    requests = await Round(lab_with_office).run()

    lists = {name for name, each in relayed_operations().items() if each.scope is Scope.FILTERED}
    assert requests.served & needing_an_opt_in() <= lists
    assert (await lab_with_office.get("syncs"))["items"] == []
    assert requests.found == {}


@pytest.mark.parametrize("kind", [None, *get_args(Shared)])
async def test_an_allowed_operation_reveals_only_what_is_shared(lab_with_office, kind):
    lab = lab_with_office
    await set_policy(lab, add={"allow": get_args(Allowed)})
    if kind:
        await change_policy(lab, f"--environment {office.ENVIRONMENT} --share {kind}")

    found = (await Round(lab).run()).found

    own = office.MARKERS.get(kind, set())
    # A document includes its field names and IDs, and a catalog's documents are names.
    within_documents = {"table", "wild", "column", "syncid"} if kind == "payloads" else set()
    assert {name: found[name] for name in found.keys() - own - within_documents} == {}
    assert own - found.keys() <= {"rowvalue"}  # Reading a row also needs its key.
    assert found_in(lab.responses) == set()


async def test_every_operation_works_for_a_test_environment_and_exposes_no_other(lab_with_office):
    lab, hub = lab_with_office, lab_with_office.hybrid.hub
    await set_policy(lab, add={"allow": get_args(Allowed)})
    await change_policy(lab, f"full --environment {office.ENVIRONMENT}")

    requests = await Round(lab).run()
    await read_everything(lab)
    claim = f"environment={office.ENVIRONMENT}"
    assert (await lab.get(f"executions?{claim}&q=marker&process=fails"))["items"] == []
    assert (await lab.send("GET", "executions?track.patient=guess")).status_code == 403
    shown = {
        each["environment"]: str(each) for each in (await lab.get("executions?limit=500"))["items"]
    }

    assert needing_an_opt_in() - requests.served == set()
    assert requests.found.keys() == office.SUFFIXES - {office.SECRET}
    assert ("withheld" in shown[ENVIRONMENT], "withheld by" in shown[office.ENVIRONMENT]) == (
        True,
        False,
    )
    assert found_in(lab.responses + lab.tap.traffic()) == set()
    stored = files_of(hub)
    assert found_in(stored) | found_in(stored, office.SUFFIXES) == set()


async def test_a_policy_changes_only_at_the_site_and_narrows_every_path_at_once(lab):
    hub, site = lab.hybrid.hub, lab.site
    await set_policy(lab)
    connect = ["site", "connect", "--policy", "full", "--context", str(site.context_file)]
    assert await asyncio.to_thread(main, connect) == 0
    assert "payloads" in (await site.read("uplink/policy"))["share"]
    assert (await lab.send("POST", "uplink/policy", {"policy": "full"})).status_code == 403
    assert (await hub.post("/api/v1/uplink/policy", {"policy": "full"})).status_code == 409
    await change_policy(lab, "--send-to clinic", exit_code=1)  # The file has `send_to`.
    execution = lab.planted.executions["asks"]
    waiting = asyncio.create_task(lab.send("GET", f"executions/{execution}/result?wait=60s"))

    async def is_waiting() -> bool | None:
        return b"relay.await" in lab.tap.traffic() or None

    await wait_for(is_waiting, "the relayed wait", 30, lambda: None)
    await change_policy(lab, "standard --no-control --no-send-to hub --reason audit")
    (approval,) = (await site.read("approvals", process="asks"))["items"]
    await site.post(f"/api/v1/approvals/{approval['id']}/decision", {"choice": "approve"})
    assert found_in((await waiting).content) == set()
    assert "payload" in found_in((await site.get(f"/api/v1/executions/{execution}/result")).content)
    body = {"process": "sends", "input": {"prefix": "p"}}
    assert "--send-to hub" in (await site.post("/api/v1/executions", body, wait="60s")).text
    event = (await site.read("audit", action="site.set_policy"))["items"][0]
    assert (event["reason"], event["details"]["allow_control"]) == ("audit", "false")

    await change_policy(lab, "--exclude * --include prod")

    async def is_reported() -> bool | None:
        return (await hub.read("sites/lab"))["policy"]["environments"] == ["prod"] or None

    await wait_for(is_reported, "the new policy at the hub", 30, lambda: None)
    for path in ("site-executions", "site-usage"):
        assert (await hub.read(path, site="lab"))["items"] == []


async def test_a_repeated_server_set_up_keeps_the_present_policy(lab):
    await set_policy(lab)

    with ClusterClient(context_file.load(lab.site.context_file)) as cluster:
        for name in ("operate", "full"):
            await asyncio.to_thread(startup.set_first_policy, cluster, name)

    assert (await lab.site.read("uplink/policy"))["allow"] == ["operate"]


async def test_a_site_can_hide_environments_and_turn_control_off(lab):
    await set_policy(lab, policy="full", add={"environments": [ENVIRONMENT]})  # The file must win.
    await restart_with(lab, environments=["prod-*"], allow_control=False)
    execution = lab.planted.executions["asks"]

    hidden = await retry_until_final(lambda: lab.send("GET", f"executions/{execution}"))
    refused = await lab.send("POST", f"executions/{execution}/cancel", {})

    assert (hidden.status_code, refused.status_code) == (403, 403)
    assert "site.allow_control" in refused.json()["detail"]
    for path in ("executions", "processes", "environments", "deadletters", "queues", "failures"):
        assert (await lab.get(path))["items"] == []


async def test_no_computed_field_of_a_step_reaches_a_viewer_metrics_the_audit_log_or_the_hub(lab):
    await set_policy(lab)
    await restart_with(lab, send_to=["*"])
    site, hub = lab.site, lab.hybrid.hub
    relayed = [f"{kind}?limit=500" for kind in ("executions", "queues", "approvals", "deadletters")]
    relayed += ["failures", "alerts", "network", "connections", "cluster"]
    for execution in await field_markers.plant(site):
        parts = ("", "/timeline", "/steps", "/why", "/failed-step", "/result")
        relayed += [f"executions/{execution}{part}" for part in parts]
    local = [*relayed, "site-outbox", "routes", "tables", "cluster/changes"]
    token = (await site.post("/api/v1/tokens", {"name": "fields", "role": "viewer"})).json()

    async def read(member: Member, paths: list[str], **headers: str) -> set[str]:
        fields = set()
        for path in paths:
            request = partial(member.request, "GET", f"/api/v1/{path}", headers=headers)
            fields |= fields_in((await retry_until_success(request)).content)
        return fields

    visible = await read(site, local)
    assert visible >= {"site.send.site", "queue.put.queue", "http.request.path", "log.message"}
    # An event crosses the link on purpose, with its address and key.
    event = {each.name for each in field_markers.FIELDS.values() if "site.send." in each.name}
    leaks = {
        "viewer": await read(site, local, authorization=f"Bearer {token['token']}"),
        "relay": await read(hub, relayed, **{"molecule-site": lab.name}),
        "metrics": fields_in((await site.get("/metrics")).raise_for_status().content),
        "audit": await read(site, ["audit/export"]),
        "hub": fields_in(await own_api_of(hub) + files_of(hub)),
        "link": fields_in(lab.tap.traffic()) - event,
    }
    assert {reader: fields for reader, fields in leaks.items() if fields} == {}
