"""Roles, payload redaction and approvers on real nodes."""

import asyncio
import re

import pytest
import pytest_asyncio

from tests.cluster.members import restore_health
from tests.cluster.polling import retry_until_success, wait_for

pytestmark = pytest.mark.asyncio(loop_scope="session")

PAYLOAD, SECRET = "payload-marker-4711", "secret-marker-0815"
ENVIRONMENT = "redacted"
FILES = {
    f"environments/{ENVIRONMENT}.yaml": f"environment: {ENVIRONMENT}\n",
    "processes/marked.yaml": """molecule: 2
process: marked
trigger: {type: manual}
options: {track: {name: name}, concurrency: {by: name}, on_dead_letter: hold_key}
steps:
  - {id: note, type: log, message: "got ${name}"}
  - {id: keep, type: table.put, table: marked, key: name}
  - {id: enqueue, type: queue.put, queue: marked, key: name}
  - {id: bad, type: raise, code: BAD, message: "wrong: ${name}", on_error: dead_letter}
""",
    "processes/failing.yaml": """molecule: 2
process: failing
trigger: {type: manual}
steps: [{id: bad, type: raise, code: BAD, message: "wrong: ${name}"}]
""",
    "processes/echoing.yaml": """molecule: 2
process: echoing
trigger: {type: manual}
steps: [{id: note, type: log, message: ran}]
""",
    "processes/reviewed.yaml": """molecule: 2
process: reviewed
trigger: {type: manual}
steps:
  - {id: ask, type: approval, show: {name: name}, from: ["token:maker", "token:checker"],
     not_from: [submitter]}
""",
}


def quoting_files(environment, inbox):
    """Return two volatile processes, and a file trigger that rejects what is in `inbox`."""
    volatile = "molecule: 2\ntrigger: {type: manual}\noptions: {durability: volatile}\n"
    return {
        f"environments/{environment}.yaml": (
            f"environment: {environment}\nconnections: {{inbox: {{root: '{inbox}'}}}}\n"
            "triggers: {watching: on}\n"
        ),
        "connections/inbox.yaml": "connection: inbox\nconnector: file\n",
        "processes/quick-echo.yaml": volatile
        + 'process: quick-echo\nsteps: [{id: note, type: log, message: "got ${name}"}]\n',
        "processes/quick-fail.yaml": volatile
        + 'process: quick-fail\nsteps: [{id: bad, type: raise, code: BAD, message: "${name}"}]\n',
        "processes/watching.yaml": """molecule: 2
process: watching
trigger: {type: file.watch, connection: inbox, pattern: "*.jsonl", format: json_lines, every: 1s,
          stable_for: 0s, after: {completed: {move: done/}, failed: {move: failed/}}}
steps: [{id: note, type: log, message: ran}]
""",
    }


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def cluster(shared):
    await restore_health(shared)
    await shared.deployed(FILES, ENVIRONMENT)
    return shared


@pytest_asyncio.fixture(loop_scope="session")
async def admin(cluster):
    async with cluster.local.client(timeout_s=60) as client:
        client.base_url = f"{cluster.place('n1').url}/api/v1"
        yield client


async def token(admin, name, role, environment="*"):
    body = {"name": name, "role": role, "environment": environment}
    created = await retry_until_success(lambda: admin.post("/tokens", json=body))
    return {"authorization": f"Bearer {created.json()['token']}"}


async def submit(admin, process, *, headers=None, wait="30s"):
    body = {"process": process, "environment": ENVIRONMENT, "input": {"name": PAYLOAD}}
    query = {"wait": wait} if wait else {}
    return (await admin.post("/executions", json=body, params=query, headers=headers)).json()


async def pending_approval(cluster, execution):
    waiting = await cluster.becomes(execution, lambda view: view.get("approvals"), what="waits")
    return waiting["approvals"][0]


async def test_a_viewer_sees_no_payload_and_no_secret(cluster, admin):
    await admin.put(f"/credentials/{ENVIRONMENT}/marked", json={"value": SECRET})
    executions = [(await submit(admin, name))["execution"] for name in ("marked", "failing")]
    waiting = [await submit(admin, name, wait="") for name in ("marked", "reviewed")]
    executions += [reply["execution"] for reply in waiting]
    approval = await pending_approval(cluster, executions[-1])
    selection = {"process": "failing", "error": PAYLOAD}
    bulk = (await admin.post("/bulk-actions", json={"action": "retry", "filter": selection})).json()
    assert "id" in bulk, bulk
    letters = await cluster.read("deadletters", process="marked")
    names = {
        "execution": executions,
        "approval": [approval],
        "process": ["marked"],
        "environment": [ENVIRONMENT],
        "dead_letter": [letters["items"][0]["id"]],
        "bulk": [bulk["id"]],
    }
    paths = []
    for template, methods in (await cluster.get("/api/openapi.json")).json()["paths"].items():
        # The event stream never ends, and carries only the names of topics.
        is_skipped = "/auth/oidc" in template or template == "/api/v1/events"
        expanded = [template] if "get" in methods and not is_skipped else []
        for field in re.findall(r"\{(\w+)\}", template):
            values = names.get(field, ["marked"])
            expanded = [path.replace(f"{{{field}}}", v) for path in expanded for v in values]
        paths += [cluster.place("n1").url + path for path in expanded]

    everywhere = await token(admin, "viewer-everywhere", "viewer")
    scoped = await token(admin, "viewer-scoped", "viewer", ENVIRONMENT)
    revealing = set()
    for path in paths:
        if PAYLOAD in (await admin.get(path)).text:
            revealing.add(path.split("/")[5])
        for viewer in (everywhere, scoped):
            response = await admin.get(path, headers=viewer)
            assert response.status_code != 500, path
            assert PAYLOAD not in response.text, path
            assert SECRET not in response.text, path
    assert revealing >= {"executions", "approvals", "deadletters", "tables", "queues", "processes"}

    failed = (await admin.get(f"/executions/{executions[1]}", headers=scoped)).json()
    assert (failed["error_code"], failed["step"]) == ("BAD", "bad")
    search = await admin.get("/executions", params={"track.name": PAYLOAD}, headers=scoped)
    assert (search.status_code, "payload.read" in search.text) == (403, True)
    operator = await token(admin, "operator-scoped", "operator", ENVIRONMENT)
    for path in (f"/executions/{executions[1]}/timeline", f"/executions?track.name={PAYLOAD}"):
        response = await admin.get(path, headers=operator)
        assert (response.status_code, PAYLOAD in response.text) == (200, True)
    await admin.post(f"/executions/{executions[3]}/cancel", json={})
    await admin.post(f"/deadletters/{names['dead_letter'][0]}/discard", json={})


async def test_a_submitter_without_payload_read_gets_only_the_state(admin):
    await admin.put("/roles/starter", json={"permissions": ["execution.submit", "execution.read"]})
    starter = await token(admin, "starter", "starter", ENVIRONMENT)
    for process, state in (("echoing", "COMPLETED"), ("failing", "FAILED")):
        assert PAYLOAD in str(await submit(admin, process))
        reply = await submit(admin, process, headers=starter)
        assert (reply["state"], PAYLOAD in str(reply)) == (state, False)


async def test_dry_runs_volatile_replies_triggers_and_refusals_are_redacted(
    cluster, admin, tmp_path
):
    environment, inbox = "quoting", tmp_path / PAYLOAD
    await cluster.deployed(quoting_files(environment, inbox), environment)
    permissions = ["execution.*", "process.*", "trigger.*", "deadletter.*"]
    await admin.put("/roles/blind", json={"permissions": permissions})
    blind = await token(admin, "blind", "blind", environment)

    async def trigger_error():
        trigger = await admin.get(f"/triggers/{environment}/watching")
        return trigger.json().get("last_error") or None

    async def dead_letters():
        return (await cluster.read("deadletters", process="watching"))["items"] or None

    await wait_for(trigger_error, "an error for the missing folder", 60, str)
    (tmp_path / "staged").mkdir()
    (tmp_path / "staged" / f"{PAYLOAD}.jsonl").write_text(f"{{{PAYLOAD}\n")
    (tmp_path / "staged").rename(inbox)
    (letter,) = await wait_for(dead_letters, "a dead letter for the bad record", 60, str)
    document = {"environment": environment, "input": {"name": PAYLOAD}}
    requests = [
        ("POST", "/processes/quick-echo/dry-run", document),
        ("POST", "/processes/quick-fail/dry-run", document),
        ("POST", "/executions?wait=30s", {**document, "process": "quick-echo"}),
        ("POST", "/executions?wait=30s", {**document, "process": "quick-fail"}),
        ("GET", f"/triggers/{environment}/watching", None),
        ("GET", "/processes/watching", None),
        ("POST", f"/deadletters/{letter['id']}/redrive", {}),
    ]
    for method, path, body in requests:
        shown = await admin.request(method, path, json=body)
        hidden = await admin.request(method, path, json=body, headers=blind)
        assert PAYLOAD in shown.text, path
        assert (hidden.status_code, PAYLOAD in hidden.text) == (shown.status_code, False), path
    await admin.post(f"/deadletters/{letter['id']}/discard", json={})
    await admin.post(f"/triggers/{environment}/watching/pause", json={})


async def test_only_a_listed_approver_other_than_the_submitter_decides(cluster, admin):
    callers = {name: await token(admin, name, "operator") for name in ("maker", "other", "checker")}
    execution = (await submit(admin, "reviewed", headers=callers["maker"], wait=""))["execution"]
    path = f"/approvals/{await pending_approval(cluster, execution)}/decision"
    responses = [
        await admin.post(path, json={"choice": "approve"}, headers=caller)
        for caller in callers.values()
    ]
    assert [response.status_code for response in responses] == [403, 403, 200]
    assert (await cluster.ended(execution))["state"] == "COMPLETED"


async def test_concurrent_revocations_leave_one_admin(cluster, admin):
    for name in ("first", "second"):
        await admin.post("/users", json={"name": name, "password": "correct horse"})
    admins = [{"subject": f"user:{name}", "role": "admin"} for name in ("first", "second")]
    applied = await admin.post("/role-definitions", json={"grants": admins})
    assert applied.status_code == 200
    existing = (await admin.get("/grants", params={"role": "admin"})).json()["items"]
    responses = await asyncio.gather(
        *(
            cluster.post("/api/v1/grants/revoke", grant, at=f"n{number % 3 + 1}")
            for number, grant in enumerate(existing)
        )
    )
    (refused,) = [response for response in responses if response.status_code != 200]
    assert "without an admin" in refused.text


async def test_role_files_are_planned_applied_and_pruned(admin):
    before = (await admin.get("/role-definitions")).json()
    role = {"name": "support", "permissions": ["execution.*"]}
    grant = {"subject": "group:support", "role": "support", "environment": "prod"}
    wanted = {"roles": [*before["roles"], role], "grants": [*before["grants"], grant]}

    async def is_allowed(environment):
        query = {"as": "group:support", "environment": environment}
        return (await admin.get("/permissions/execution.cancel", params=query)).json()["allowed"]

    planned = (await admin.post("/role-definitions", json={**wanted, "plan": True})).json()
    assert [item["name"] for item in planned["put_roles"]] == ["support"]
    assert not await is_allowed("prod")
    await admin.post("/role-definitions", json=wanted)
    assert (await is_allowed("prod"), await is_allowed("dev")) == (True, False)
    assert (await admin.delete("/roles/support")).status_code == 409
    await admin.post("/role-definitions", json={**before, "prune": True})
    assert (await admin.get("/role-definitions")).json() == before
