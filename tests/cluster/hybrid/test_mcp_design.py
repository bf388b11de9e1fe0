"""An assistant builds a process for a site, with the official MCP client connected to the hub."""

import json

import pytest
import pytest_asyncio
from mcp import MCPError

from molecule.access.built_in_roles import BUILT_IN_ROLES
from molecule.cli.client.polling import poll_until
from tests.cluster.hybrid.test_deployment import API, attach, rollout
from tests.cluster.hybrid.test_design import Studio
from tests.cluster.test_mcp_design import (
    CASES,
    ENVIRONMENT,
    NAME,
    PROCESS,
    PROCESS_FILE,
    SECRET,
    TEST_FILE,
    assistant,
)

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

DEPLOYED, DEPLOYED_FILE = "existing", "processes/existing.yaml"
DEPLOYED_TEXT = PROCESS.replace(NAME, DEPLOYED)
ROWS = [(1, 12), (2, 50)]
ROLE = "site-designer"


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def studio(hybrid, tmp_path_factory):
    """Deploy a process whose database only `east` has, and run it there twice."""
    studio = Studio(hybrid, tmp_path_factory.mktemp("assisted") / "site.db", ENVIRONMENT)
    studio.sql("create table totals (id integer primary key, total integer)")
    addresses = {
        "store": {"url": f"sqlite:///{studio.database}"},
        "chat": {"base_url": f"http://localhost/{SECRET}"},
    }
    settings = {
        "environment": ENVIRONMENT,
        "connections": {"chat": {"base_url": f"https://localhost/{SECRET}"}},
        "sites": {"east": {"connections": addresses}},
    }
    environment = {f"environments/{ENVIRONMENT}.yaml": json.dumps(settings)}
    store = {"connections/store.yaml": "connection: store\nconnector: sql\n"}
    chat = {"connections/chat.yaml": "connection: chat\nconnector: http\n"}
    await attach(hybrid, ENVIRONMENT, sites=["east"])
    await studio.hub.deployed(environment | store | {DEPLOYED_FILE: DEPLOYED_TEXT}, ENVIRONMENT)
    path = f"{API}/connections/{ENVIRONMENT}/chat"
    response = await studio.hub.put(path, {"files": environment | chat})
    assert response.is_success, response.text
    await rollout(hybrid, ENVIRONMENT, "complete")
    for order in ({"id": 1, "quantity": 3, "price": 4}, {"id": 2, "quantity": 10, "price": 5}):
        body = {"process": DEPLOYED, "environment": ENVIRONMENT, "input": order}
        response = await studio.site.post(f"{API}/executions", body, wait="30s")
        assert response.json()["state"] == "COMPLETED"
    permissions = [*BUILT_IN_ROLES["designer"].permissions, "site.control"]
    response = await studio.hub.put(f"{API}/roles/{ROLE}", {"permissions": permissions})
    assert response.is_success, response.text
    yield studio
    await studio.policy("--no-allow design --no-share structure --no-share payloads")


async def deployments(studio):
    """Return the processes and versions that the hub and the site have in the environment."""
    pages = [
        await member.read("processes", environment=ENVIRONMENT)
        for member in (studio.hub, studio.site)
    ]
    return [[(each["process"], each["version"]) for each in page["items"]] for page in pages]


async def test_an_assistant_drafts_for_a_site_and_deploys_nothing(studio):
    before = await deployments(studio)
    assert [[process for process, _ in each] for each in before] == [[DEPLOYED], [DEPLOYED]]
    async with assistant(studio.hub, "designer") as agent:
        call = agent.call
        assert (await call("list-connections", environment=ENVIRONMENT))["items"] == [
            {"connection": "chat", "connector": "http", "scheme": ""},  # Its schemes differ.
            {"connection": "store", "connector": "sql", "scheme": "sqlite"},
        ]

        files = {PROCESS_FILE: PROCESS.replace("store", "stoer"), TEST_FILE: CASES}
        created = await call("create-draft", environment=ENVIRONMENT, process=NAME, files=files)
        draft = created["id"]

        async def errors():
            findings = (await call("lint", draft=draft))["findings"]
            return [(one["line"], one["fix"]) for one in findings if one["severity"] == "error"]

        assert await errors() == [(6, "did you mean store?")]
        saved = await call("save-draft", draft=draft, revision=1, files={PROCESS_FILE: PROCESS})
        assert saved["revision"] == 2
        assert await errors() == []
        assert [case["passed"] for case in (await call("test", draft=draft))["cases"]] == [True]
        order = {"id": 9, "quantity": 2, "price": 3}
        tried = await call("run-draft", draft=draft, documents=[order])
        assert [effect["sent"] for effect in tried["effects"]] == [{"id": 9, "total": 6}]
        with pytest.raises(MCPError, match="there is no tool apply"):
            await call("apply", environment=ENVIRONMENT, files=files)

    assert await deployments(studio) == before
    assert studio.sql("select * from totals") == ROWS


async def test_an_assistant_replays_a_draft_as_far_as_the_site_allows(studio):
    before = await deployments(studio)
    async with assistant(studio.hub, "designer") as agent:
        (deployed,) = (await agent.call("list-processes"))["items"]
        version = await agent.call("get-version", process=DEPLOYED, version=deployed["version"])
        discounted = version["files"][DEPLOYED_FILE].replace(
            "quantity * price", "quantity * (quantity >= 10 ? price - 1 : price)"
        )
        created = await agent.call(
            "create-draft",
            environment=ENVIRONMENT,
            process=DEPLOYED,
            base_version=deployed["version"],
            files={DEPLOYED_FILE: discounted},
        )
        draft = created["id"]
        refusal = await agent.call("replay", fails=True, draft=draft)
        assert (refusal["code"], refusal["permission"]) == ("forbidden", "site.control")

    async with assistant(studio.hub, ROLE) as agent:
        refusal = await agent.call("replay", fails=True, draft=draft)
        assert f"--allow design --environment {ENVIRONMENT}" in refusal["detail"]

        async def replayed():
            result = await agent.call("replay", draft=draft)
            return result if result["done"] == 2 else None

        await studio.policy("--allow design --share structure")
        replay = await poll_until(replayed, what="both executions in the history", within_s=60)
        assert (replay["counts"]["same"], replay["counts"]["different"]) == (1, 1)
        assert replay["examples"] == []

        await studio.policy("--share payloads")
        (example,) = (await agent.call("replay", draft=draft))["examples"]
        assert {(one["before"], one["after"]) for one in example["differences"]} == {("50", "40")}

    assert await deployments(studio) == before
    assert studio.sql("select * from totals") == ROWS
