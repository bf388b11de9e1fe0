"""Central deployment from a real hub to two real sites."""

import asyncio
import re

import pytest

from tests.cluster.polling import retry_until_success, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

API = "/api/v1"
ECHO = """\
molecule: 2
process: {name}
trigger: {{type: http.listen, path: /{name}, reply: result}}
steps:
  - {{id: answer, type: map, to: '{expression}'}}
"""
FAILING = '$error("broken")'


def repository(environment, settings="", **expressions):
    files = {f"environments/{environment}.yaml": f"environment: {environment}\n{settings}"}
    for name, expression in expressions.items():
        files[f"processes/{name}.yaml"] = ECHO.format(name=name, expression=expression)
    return files


async def attach(hybrid, environment, **body):
    response = await hybrid.hub.put(f"{API}/environments/{environment}/sites", body)
    assert response.is_success, response.text


async def rollout(hybrid, environment, state, **site_states):
    """Wait for a state of the rollout and of some sites, and return the sites by name."""
    seen = []

    async def check():
        seen.append(await hybrid.hub.read(f"environments/{environment}/rollout"))
        sites = {site["site"]: site for site in seen[-1]["sites"]}
        has_states = all(sites[name]["state"] == each for name, each in site_states.items())
        return sites if seen[-1]["state"] == state and has_states else None

    return await wait_for(check, f"a {state} rollout", 30, lambda: seen[-1])


async def run(member, environment, process):
    body = {"process": process, "environment": environment, "input": {}}
    return await member.post(f"{API}/executions", body, wait="30s")


async def output(member, environment, process):
    response = await run(member, environment, process)
    assert response.is_success, response.text
    return response.json()["documents"][0]["value"]


async def apply(member, environment, files, path="apply", **query):
    return await member.post(f"{API}/{path}", {"files": files}, environment=environment, **query)


async def test_sites_follow_the_hub_with_their_own_values(hybrid):
    hub, east, west = hybrid.hub, hybrid.sites["east"], hybrid.sites["west"]
    settings = "values: {plant: shared}\nsites: {east: {values: {plant: e}, triggers: {a: on}}}"
    files = repository("plants", settings, a="$environment.values.plant", b="$f()")
    await attach(hybrid, "plants", sites=["west"], labels={"region": "east"})
    files["functions/f.jsonata"] = "function() { 1 }"
    applied = await retry_until_success(lambda: apply(hub, "plants", files))
    assert [each["on_at_sites"] for each in applied.json()["processes"]] == [["east"], []]
    await rollout(hybrid, "plants", "complete")
    assert [await output(site, "plants", "a") for site in (east, west)] == ["e", "shared"]
    listeners = [await member.post("/in/plants/a", {}) for member in (east, west, hub)]
    assert [response.status_code for response in listeners] == [200, 404, 404]
    assert "--site" in (await run(hub, "plants", "a")).text
    assert (
        "deployed from the hub" in (await apply(east, "plants", repository("plants", a="1"))).text
    )

    # After the rollback, the active versions hold different copies of the function.
    east.proxy.cut()
    files = repository("plants", b="$f()", c="$f()") | {"functions/f.jsonata": "function() { 2 }"}
    assert (await apply(hub, "plants", files, prune="true")).json()["rolls_out"]
    assert (await hub.post(f"{API}/processes/b/rollback", {"environment": "plants"})).is_success
    await rollout(hybrid, "plants", "rolling_out", west="deployed", east="offline")
    await hybrid.reconnect("east")
    await rollout(hybrid, "plants", "complete")
    assert [await output(east, "plants", name) for name in "bc"] == [1, 2]
    assert not (await run(east, "plants", "a")).is_success
    events = (await east.read("audit", action="process.apply"))["items"]
    assert "hub:token:admin" in {event["actor"] for event in events}

    assert (await hub.request("DELETE", f"{API}/environments/plants/sites")).is_success
    local = repository("plants", own="3")

    async def applied_locally():
        return (await apply(east, "plants", local)).is_success or None

    await wait_for(applied_locally, "a local apply", 30, lambda: None)
    assert await output(east, "plants", "b") == 1
    await attach(hybrid, "plants", sites=["east", "west"])
    sites = await rollout(hybrid, "plants", "halted", east="refused", west="deployed")
    assert (sites["east"]["error_code"], sites["east"]["failures"]) == ("local_environment", 0)
    assert "own" not in [each["process"] for each in sites["east"]["processes"]]
    assert await output(east, "plants", "own") == 3
    await hub.request("DELETE", f"{API}/environments/plants/sites")


async def test_failed_executions_halt_a_staged_rollout(hybrid):
    hub, east, west = hybrid.hub, hybrid.sites["east"], hybrid.sites["west"]
    resume = f"{API}/environments/staged/rollout/resume"
    await attach(hybrid, "staged", sites=["east", "west"], stages=["region=east"], soak_ms=600_000)
    await hub.deployed(repository("staged", job="1"), "staged")
    await rollout(hybrid, "staged", "soaking", east="deployed", west="waiting")
    assert (await hub.post(resume, {})).is_success
    await rollout(hybrid, "staged", "complete")

    await hub.deployed(repository("staged", job=FAILING), "staged")
    await rollout(hybrid, "staged", "soaking", east="deployed")
    await run(east, "staged", "job")
    sites = await rollout(hybrid, "staged", "halted", west="waiting")
    assert sites["east"]["failures"] == 1
    assert [(each["process"], each["failures"]) for each in sites["east"]["processes"]] == [
        ("job", 1)
    ]
    assert await output(west, "staged", "job") == 1

    # A change to another process does not carry the broken one past the first stage.
    await hub.deployed(repository("staged", job=FAILING, other="1"), "staged")
    await rollout(hybrid, "staged", "soaking", east="deployed")
    await run(east, "staged", "job")
    await rollout(hybrid, "staged", "halted", west="waiting")

    await hub.request("DELETE", f"{API}/processes/other?environment=staged")
    await hub.post(f"{API}/processes/job/rollback", {"environment": "staged"})
    await rollout(hybrid, "staged", "complete")
    assert await output(east, "staged", "job") == 1

    await attach(hybrid, "staged", sites=["east", "west"], stages=["east"], soak_ms=100)
    await hub.deployed(repository("staged", job="2"), "staged")
    await rollout(hybrid, "staged", "complete")
    assert await output(west, "staged", "job") == 2


async def test_the_outbound_list_of_a_site_binds_the_hub(hybrid):
    hub, east = hybrid.hub, hybrid.sites["east"]
    lists = [f"{API}/environments/{name}/outbound" for name in ("other", "bound")]
    files = {
        "processes/push.yaml": (
            "molecule: 2\nprocess: push\ntrigger: {type: manual}\n"
            "steps: [{id: send, type: http.request, method: GET, connection: crm, path: /}]"
        ),
        "connections/crm.yaml": "connection: crm\nconnector: http",
        "environments/bound.yaml": (
            'environment: bound\nsites: {east: {connections: {crm: {base_url: "http://127.0.0.1:9"}}}}'
        ),
    }
    assert "site attach" in (await apply(hub, "bound", files)).text
    try:
        await east.put(lists[0], {})
        await attach(hybrid, "bound", sites=["east"])
        (planned,) = (await apply(hub, "bound", files, "apply/plan")).json()["sites"]
        assert [(each["port"], each["is_new"]) for each in planned["destinations"]] == [(9, True)]
        await hub.deployed(files, "bound")
        sites = await rollout(hybrid, "bound", "halted")
        assert sites["east"]["error_code"] == "outbound_list_required"

        await east.put(lists[1], {})
        await hub.post(f"{API}/environments/bound/rollout/resume", {})

        async def refusal():
            error = (await rollout(hybrid, "bound", "halted"))["east"]["error"]
            return "refuses 127.0.0.1:9" in error or None

        await wait_for(refusal, "the list's refusal", 30, lambda: None)
        await east.put(lists[1], {"hosts": ["127.0.0.1"]})
        await hub.post(f"{API}/environments/bound/rollout/resume", {})
        await rollout(hybrid, "bound", "complete")
    finally:
        for path in lists:
            await east.request("DELETE", path)


async def test_credentials_reach_sites_unless_they_are_set_locally(hybrid):
    hub, east, west = hybrid.hub, hybrid.sites["east"], hybrid.sites["west"]
    path, seen = f"{API}/credentials/secrets", []
    received = asyncio.Queue()

    async def serve(reader, writer):
        received.put_nowait((await reader.readuntil(b"\r\n\r\n")).decode())
        writer.write(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n")
        writer.close()

    async def token_of(site):
        await run(site, "secrets", "call")
        return re.search(r"Bearer (\S+)", received.get_nowait())[1]

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        files = {
            "processes/call.yaml": (
                "molecule: 2\nprocess: call\ntrigger: {type: manual}\n"
                "steps: [{id: get, type: http.request, method: GET, connection: crm, path: /}]"
            ),
            "connections/crm.yaml": "connection: crm\nconnector: http\nauth: {type: bearer}",
            "environments/secrets.yaml": (
                f'environment: secrets\nconnections: {{crm: {{base_url: "{url}", credential: t}}}}'
            ),
        }
        await hub.put(f"{path}/t", {"value": "shared"})
        assert (await hub.put(f"{path}/t/sites/west", {"value": "west-only"})).is_success
        await attach(hybrid, "secrets", sites=["east", "west"])
        await hub.deployed(files, "secrets")
        await rollout(hybrid, "secrets", "complete")
        assert [await token_of(east), await token_of(west)] == ["shared", "west-only"]

        await east.put(f"{path}/t", {"value": "local"})
        west.proxy.cut()
        await hub.put(f"{path}/t", {"value": "rotated"})
        await hub.request("DELETE", f"{path}/t/sites/west")
        await rollout(hybrid, "secrets", "rolling_out", east="deployed", west="undelivered")
        texts = [item["text"] for item in (await hub.read("attention"))["items"]]
        assert "west lacks a credential of secrets" in texts
        await hybrid.reconnect("west")
        at_west = await hub.request("GET", f"{API}/attention", headers={"molecule-site": "west"})
        assert "There is no backup" in [item["title"] for item in at_west.json()["items"]]
        assert "unchecked" not in [item["kind"] for item in at_west.json()["items"]]
        sites = await rollout(hybrid, "secrets", "complete")
        assert sites["east"]["credentials"][0]["state"] == "local"
        assert [await token_of(east), await token_of(west)] == ["local", "rotated"]

    await hub.request("DELETE", f"{path}/t")

    async def deleted():
        seen.append(await west.read("credentials", environment="secrets"))
        return not seen[-1]["items"] or None

    await wait_for(deleted, "the deletion", 30, lambda: seen[-1])
    assert (await east.read("credentials", environment="secrets"))["items"]


async def test_a_site_approves_a_change_and_keeps_its_own_pause(hybrid):
    hub, east = hybrid.hub, hybrid.sites["east"]
    await attach(hybrid, "reviewed", sites=["east"])
    await hub.deployed(repository("reviewed", task="1"), "reviewed")
    await rollout(hybrid, "reviewed", "complete")
    assert (await east.post(f"{API}/processes/task/pause", {"environment": "reviewed"})).is_success
    rule = await east.post(f"{API}/environments/reviewed/promotion-rule", {"approval": True})
    assert rule.is_success
    await hub.deployed(repository("reviewed", task="2"), "reviewed")

    async def awaiting_approval():
        site = (await rollout(hybrid, "reviewed", "rolling_out"))["east"]
        return re.search(r"promotion approve (\w+)", site["error"])

    promotion = (await wait_for(awaiting_approval, "a request for approval", 30, lambda: None))[1]
    assert (await east.post(f"{API}/promotions/{promotion}/approve", {})).is_success
    await hybrid.reconnect("east")  # The hub would otherwise notice at its next interval.
    await rollout(hybrid, "reviewed", "complete")
    (process,) = (await east.read("processes", environment="reviewed"))["items"]
    assert process["paused"]
