"""Controlled promotion and quotas on real nodes."""

import pytest_asyncio

from tests.cluster.polling import retry_until_success
from tests.cluster.test_roles import token

PROCESS = """\
molecule: 2
process: gated
owner: tests@example.com
steps:
  - {id: greet, type: map, to: {greeting: '"WORD"'}}
"""
CASES = """\
process: gated
cases:
  - {name: greets, input: [{}], expect: {documents: [{greeting: WORD}]}}
"""
OTHER_CASES = "process: elsewhere\ncases: []\n"


@pytest_asyncio.fixture(loop_scope="session")
async def admin(cluster):
    async with cluster.local.client(timeout_s=60) as client:
        client.base_url = f"{cluster.place('n1').url}/api/v1"
        yield client


def repository(environment, word, *, settings=""):
    return {
        "processes/gated.yaml": PROCESS.replace("WORD", word),
        f"environments/{environment}.yaml": f"environment: {environment}\n{settings}",
    }


def cases(word):
    return {"tests/gated.yaml": CASES.replace("WORD", word), "tests/other.yaml": OTHER_CASES}


async def apply(client, environment, files, headers=None, **query):
    query = {"environment": environment, **query}
    return (
        await client.post("/apply", json={"files": files}, params=query, headers=headers)
    ).json()


async def run(client, environment, **fields):
    body = {"process": "gated", "environment": environment, "input": {}, **fields}
    return await client.post("/executions", json=body, params={"wait": "30s"})


async def active(client, environment):
    query = {"environment": environment, "fresh": "true"}
    items = (await client.get("/processes", params=query)).json()["items"]
    return {item["process"]: item["version"] for item in items}


async def set_policy(client, environment, policy, **body):
    await retry_until_success(
        lambda: client.post(f"/environments/{environment}/{policy}", json=body)
    )


async def test_every_change_waits_for_a_second_user(cluster, admin):
    await cluster.deployed(repository("guarded", "one"), "guarded")
    await cluster.deployed(repository("staging", "two"), "staging")
    first, second = await active(admin, "guarded"), await active(admin, "staging")
    await set_policy(admin, "guarded", "promotion-rule", approval=True)
    author = await token(admin, "author", "deployer")
    approver = await token(admin, "approver", "deployer", "guarded")
    outsider = await token(admin, "outsider", "deployer", "staging")

    async def post(path, headers, **body):
        return (await admin.post(path, json=body, headers=headers)).json()

    async def approve(request, headers=approver):
        return await post(f"/promotions/{request['promotion']}/approve", headers, reason="seen")

    async def roll_back(**fields):
        return await post("/processes/gated/rollback", author, environment="guarded", **fields)

    promotion = {"from_environment": "staging", "environment": "guarded", "reason": "release"}
    promote = await post("/processes/gated/promote", author, **promotion)
    other = repository("guarded", "three", settings="values: {limit: 5}\n")
    renamed = {path: text.replace("gated", "renamed") for path, text in other.items()}
    query = {"environment": "guarded"}
    requests = [
        promote,
        await apply(admin, "guarded", other, author),
        await apply(admin, "guarded", other, author, settings_only="true"),
        await apply(admin, "guarded", renamed, author, prune="true"),
        await roll_back(version=second["gated"]),
        (await admin.delete("/processes/gated", params=query, headers=author)).json(),
    ]
    assert [request["code"] for request in requests] == ["approval_required"] * 6
    assert (await run(admin, "guarded", version=second["gated"])).status_code == 403
    assert await active(admin, "guarded") == first

    assert "another user must approve" in (await approve(promote, author))["detail"]
    assert (await approve(promote, outsider))["permission"] == "promotion.approve"
    shown = (await admin.get(f"/promotions/{requests[1]['promotion']}", headers=approver)).json()
    assert "+  limit: 5" in shown["diff"]
    assert '"three"' in shown["diff"]
    assert (await approve(promote))["status"] == "deployed"
    assert await active(admin, "guarded") == second
    assert "outdated" in (await approve(requests[1]))["detail"]
    await post(f"/promotions/{requests[2]['promotion']}/reject", approver)
    assert "already rejected" in (await approve(requests[2]))["detail"]

    withdrawal = f"/promotions/{requests[3]['promotion']}/withdraw"
    assert "reject it instead" in (await post(withdrawal, approver))["detail"]
    assert (await post(withdrawal, author))["status"] == "withdrawn"
    assert "already withdrawn" in (await approve(requests[3]))["detail"]

    latest = (await admin.get("/deployments", params=query)).json()["items"][0]
    assert (latest["author"], latest["decided_by"]) == ("token:author", "token:approver")
    assert (latest["reason"], latest["decision_reason"]) == ("release", "seen")
    assert (await roll_back())["code"] == "approval_required"
    assert (await approve(await apply(admin, "guarded", other, author)))["status"] == "deployed"
    exported = (await admin.get("/environments/guarded/files")).json()["files"]
    assert "limit: 5" in exported["environments/guarded.yaml"]
    assert (await roll_back())["version"] == second["gated"]

    await set_policy(admin, "guarded", "promotion-rule", approval=False)
    assert (await roll_back())["version"] == first["gated"]
    audited = (await admin.get("/audit", params={**query, "fresh": "true"})).json()["items"]
    events = [(event["action"], event["details"].get("approval")) for event in audited]
    assert {("environment.set_promotion_rule", "false"), ("promotion.approve", None)} <= set(events)
    trail = [
        (event["actor"], event["outcome"], event["details"].get("author"))
        for event in reversed(audited)
        if event["details"].get("promotion") == promote["promotion"]
    ]
    assert trail == [
        ("token:author", "pending", None),
        ("token:author", "pending", None),  # The rollback repeats the request for the same content.
        ("token:approver", "succeeded", "token:author"),
    ]


async def test_the_cluster_tests_the_version_that_it_deploys(cluster, admin):
    await cluster.deployed(repository("tested", "one"), "tested")
    await cluster.deployed(repository("untested", "two"), "untested")
    await set_policy(admin, "tested", "promotion-rule", tests=True, lint=True, owner=True)
    files = repository("tested", "three")
    assert (await apply(admin, "tested", files))["code"] == "tests_required"
    files["processes/gated.yaml"] = files["processes/gated.yaml"].replace("owner:", "description:")
    refused = await apply(admin, "tested", files | cases("four"))
    assert [line.split(":")[0] for line in refused["detail"].splitlines()[1:4]] == [
        "owner",
        "lint",
        "tests",
    ]
    # The process file in the request would fail the test, but only the stored version counts.
    body = {"from_environment": "untested", "environment": "tested", "files": files | cases("two")}
    assert (await admin.post("/processes/gated/promote", json=body)).status_code == 200
    assert await active(admin, "tested") == await active(admin, "untested")


async def test_a_quota_answers_429_and_only_the_cluster_admin_can_raise_it(cluster, admin):
    await cluster.deployed(repository("limited", "one"), "limited")
    await set_policy(admin, "limited", "quota", rate=1, rate_per_ms=3_600_000, running=2)
    assert (await run(admin, "limited")).status_code == 200
    refused = await run(admin, "limited")
    assert (refused.status_code, refused.json()["quota"]) == (429, "rate")
    assert int(refused.headers["retry-after"]) > 3_000
    tenant = await token(admin, "tenant-admin", "admin", "limited")
    for policy in ("quota", "promotion-rule"):
        denied = await admin.post(f"/environments/limited/{policy}", json={}, headers=tenant)
        assert denied.status_code == 403
    (shown,) = (await admin.get("/environments", headers=tenant)).json()["items"]
    assert (shown["usage"]["rate"], shown["quota"]["rate"], shown["quota"]["running"]) == (1, 1, 2)
    await set_policy(admin, "limited", "quota", rate=0, running=0)
    assert (await run(admin, "limited")).status_code == 200
