"""What a caller sees and may do with a grant for only some environments or processes."""

import pytest

from molecule.access.grants import Right
from molecule.access.policy import ADMIN
from molecule.cluster.state.records.alert import AlertInstance
from molecule.model.errors import Forbidden
from molecule.model.naming.idempotency_keys import make_key
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.access.callers import Api, user
from tests.adapters.node.deployment_site import DEV, GREET, ORDERS, Site, repository
from tests.adapters.node.one_node import (
    ENVIRONMENT,
    PACKAGE,
    SETTINGS,
    SETTINGS_DIGEST,
    WITHIN_S,
)

HIDDEN = "hidden"
VIEWER, OPERATOR = user("viewer", ENVIRONMENT), user("operator", ENVIRONMENT)


@pytest.fixture
async def api(gateway):
    """`orders` runs in two environments, each with six executions, of which three have finished."""
    node = gateway.node
    settings = c.Payload(inline=SETTINGS)
    await node.commit_command(
        put_environment=c.PutEnvironment(
            environment=HIDDEN, digest=SETTINGS_DIGEST, settings=settings
        )
    )
    await node.commit_command(
        activate_version=c.ActivateVersion(environment=HIDDEN, process="orders", version="v1")
    )
    dead_letter = c.DeadLetter(
        document="0", step="s", error_class="data", payload=c.Payload(inline=b"[]")
    )
    for environment, prefix in ((ENVIRONMENT, "e"), (HIDDEN, HIDDEN)):
        labels = {"environment": environment}
        node.state.alerts.fired[prefix] = AlertInstance(prefix, "a", "page", labels, "", 1)
        for number in range(3):
            name = f"{prefix}{number}"
            token = await node.start(name, environment=environment)
            await node.commit_command(
                end_attempt=c.EndAttempt(
                    execution=name, token=token, state="COMPLETED", dead_letters=[dead_letter]
                )
            )
    for number in range(3, 6):
        await node.submit(f"e{number}")
        await node.submit(f"{HIDDEN}{number}", environment=HIDDEN)
    await node.store.flush()
    return Api(gateway)


async def get(api, actor, path):
    response = await api.request(actor, "GET", f"/api/v1/{path}")
    assert response.status_code == 200, response.text
    return response


async def submit(api, actor, environment, key="order-1", **fields):
    body = {"process": "orders", "environment": environment, **fields}
    return await api.request(actor, "POST", "/api/v1/executions", body, idempotency_key=key)


@pytest.mark.parametrize(("path", "sizes"), [("executions", [2, 2, 2]), ("deadletters", [2, 1])])
async def test_a_filtered_list_has_full_pages(api, path, sizes):
    pages = [(await get(api, VIEWER, f"{path}?limit=2")).json()]
    while pages[-1]["next"]:
        pages.append((await get(api, VIEWER, f"{path}?limit=2&cursor={pages[-1]['next']}")).json())
    assert [len(page["items"]) for page in pages] == sizes
    assert {item["environment"] for page in pages for item in page["items"]} == {ENVIRONMENT}


async def test_a_user_of_one_environment_sees_nothing_of_another(api, gateway):
    await gateway.act("begin_bulk", "", action="cancel", filter={"environment": HIDDEN})
    await gateway.act("table_put", f"{HIDDEN}/table/key", value=1)
    await gateway.act("credential_set", f"{HIDDEN}/key", value="secret")
    paths = "cluster cluster/changes processes processes/orders alerts tables credentials"
    for path in (*paths.split(), "bulk-actions"):
        assert HIDDEN in (await get(api, user("operator"), path)).text, path
        assert HIDDEN not in (await get(api, OPERATOR, path)).text, path
    assert (await get(api, VIEWER, "cluster")).json()["counts"]["PENDING"] == 3
    assert f"{ENVIRONMENT}/orders" in (await get(api, VIEWER, "cluster/changes")).text
    await get(api, VIEWER, "executions/e3/why")


async def test_a_process_pattern_limits_lists(api):
    for pattern, count in (("ord*", 6), ("bill*", 0)):
        listed = await get(api, user("viewer", ENVIRONMENT, pattern), "executions")
        assert len(listed.json()["items"]) == count


async def test_an_idempotency_key_neither_reveals_nor_blocks_another_environment(api):
    hidden = (await submit(api, user("admin"), HIDDEN)).json()["execution"]
    first = (await submit(api, OPERATOR, ENVIRONMENT)).json()["execution"]
    assert first != hidden
    found = (await get(api, OPERATOR, "executions?key=order-1")).json()["items"]
    assert [item["id"] for item in found] == [first]
    # A repeat finds the execution even if the caller's rights have changed in between.
    for actor, environment, execution in (
        (OPERATOR, ENVIRONMENT, first),
        (user("admin"), ENVIRONMENT, first),
        (user("launcher", HIDDEN), HIDDEN, hidden),
    ):
        assert (await submit(api, actor, environment)).json()["execution"] == execution


async def test_a_generated_key_from_another_environment_is_not_a_conflict(api, gateway):
    key = make_key(gateway.node.at_ms, bytes(10))
    hidden = (await submit(api, user("launcher", HIDDEN), HIDDEN, key)).json()["execution"]
    own = [(await submit(api, OPERATOR, ENVIRONMENT, key)).json()["execution"] for _ in range(2)]
    assert hidden != own[0] == own[1]


async def test_promotion_needs_rights_in_both_environments(api):
    body = {"from_environment": HIDDEN, "environment": ENVIRONMENT}
    for environment, missing in ((ENVIRONMENT, "version.read"), (HIDDEN, "process.promote")):
        deployer = user("deployer", environment)
        refused = await api.request(deployer, "POST", "/api/v1/processes/orders/promote", body)
        assert (refused.status_code, missing in refused.text) == (403, True)


async def test_running_a_version_that_the_environment_never_had_needs_apply(api, gateway):
    await gateway.node.commit_command(
        put_version=c.PutVersion(
            process="orders", version="abcdef", package=c.Payload(inline=PACKAGE)
        )
    )
    assert "process.apply" in (await submit(api, OPERATOR, ENVIRONMENT, version="abcdef")).text
    assert (await submit(api, user("designer"), ENVIRONMENT, version="abcdef")).is_success


async def test_a_bulk_action_needs_the_permission_of_its_action_for_every_item(api):
    body = {"action": "cancel", "filter": {"process": "orders"}}
    started = await api.request(OPERATOR, "POST", "/api/v1/bulk-actions", body)
    assert started.json()["items"] == 3
    everywhere = user("operator", ENVIRONMENT, "*", Right(("bulk.start",)))
    refused = await api.request(everywhere, "POST", "/api/v1/bulk-actions", body)
    assert (refused.status_code, "execution.cancel" in refused.text) == (403, True)


async def apply(site, actor, **changed):
    files = repository("dev", changed)
    return await site.deploy.apply(actor, "dev", files, within_s=WITHIN_S)


async def test_apply_changes_only_the_processes_that_a_grant_matches(node):
    site, greeter = Site(node), user("deployer", "dev", "greet")
    before = await site.apply()
    await apply(site, greeter, greet=GREET.replace("Hello", "Hi"))
    assert node.state.deployments["dev", "greet"].version != before["greet"]
    with pytest.raises(Forbidden, match=r"process\.apply for process orders"):
        await apply(site, greeter, orders=ORDERS.replace("5s", "6s"))
    with pytest.raises(Forbidden, match=r"process\.apply in environment dev"):
        await apply(site, greeter, settings=f"{DEV}values: {{a: 1}}\n")


async def test_deploying_needs_the_use_of_each_connection(node):
    site = Site(node)
    await site.apply()
    without = user(
        "viewer", "*", "*", Right(("process.*",)), Right(("connection.use",), "*", "crm")
    )
    message = r"connection\.use for connection desk"
    with pytest.raises(Forbidden, match=message):
        await apply(site, without, orders=ORDERS.replace("5s", "6s"))
    with pytest.raises(Forbidden, match=message):
        await apply(site, without, settings=DEV.replace("desk.dev", "other.dev"))
    await apply(site, without, greet=GREET.replace("Hello", "Hi"))
    await apply(site, ADMIN, orders=ORDERS.replace("5s", "6s"))
    with pytest.raises(Forbidden, match=message):
        await site.versions.roll_back(without, "orders", {"environment": "dev"}, within_s=WITHIN_S)
    await site.apply("prod", settings_only=True)
    promotion = {"from_environment": "dev", "environment": "prod"}
    with pytest.raises(Forbidden, match=message):
        await site.versions.promote(without, "orders", promotion, within_s=WITHIN_S)


async def test_the_permission_to_promote_does_not_cover_switching_a_trigger(node):
    site = Site(node)
    promoter = user("viewer", "*", "*", Right(("process.promote", "connection.use")))
    await site.apply()
    await site.apply("prod")
    fields = {"from_environment": "dev", "environment": "prod", "trigger_on": True}
    await site.versions.promote(promoter, "orders", fields, within_s=WITHIN_S)
    fields["trigger_on"] = False
    with pytest.raises(Forbidden, match=r"process\.apply"):
        await site.versions.promote(promoter, "orders", fields, within_s=WITHIN_S)


async def test_the_permission_to_roll_back_covers_only_the_environments_own_versions(node):
    site, operator = Site(node), user("viewer", "*", "*", Right(("process.rollback",)))
    first = await site.apply("prod")
    second = await site.apply("prod", greet=GREET.replace("Hello", "Hi"))
    foreign = await site.apply(greet=GREET.replace("Hello", "Hey"))

    async def roll_back(versions):
        fields = {"environment": "prod", "version": versions["greet"]}
        return await site.versions.roll_back(operator, "greet", fields, within_s=WITHIN_S)

    with pytest.raises(Forbidden, match=r"process\.apply for process greet"):
        await roll_back(foreign)
    for versions in (first, second):
        assert (await roll_back(versions))["version"] == versions["greet"]
