"""A designer of one environment requests a promotion, which only someone else can deploy."""

from dataclasses import replace

import pytest

from molecule.access.grants import Right
from molecule.model.operations.declaration.base import ActionOperation
from molecule.node.operation_handlers import find_handlers
from tests.adapters.node.access.callers import user
from tests.adapters.node.deployment_site import ORDERS

DESIGNER = user("designer", "dev")
DEPLOYER = replace(user("deployer", "prod"), name="bo")
PROMOTION = {"from_environment": "dev", "environment": "prod"}


@pytest.fixture(autouse=True)
async def environments(api, gateway):
    gateway.service._actions.handlers |= find_handlers(ActionOperation, [api.site.versions])
    await api.site.apply("prod", orders=ORDERS.replace("5s", "7s"))
    await api.site.apply("dev")


def active(api, environment="prod"):
    return api.node.state.deployments[environment, "orders"].version


async def ask(api, actor=DESIGNER, status=409, **more):
    body = PROMOTION | {"overwrite": True} | more
    return await api("POST processes/orders/promote", body, actor=actor, status=status)


async def require_approval(api):
    await api("POST environments/prod/promotion-rule", {"approval": True})


async def test_only_a_user_who_could_deploy_the_version_approves_it(api):
    await require_approval(api)
    before, path = active(api), f"promotions/{(await ask(api))['promotion']}"
    only_approves = user("viewer", "prod", "*", Right(("promotion.approve",)))
    for actor in (DESIGNER, user("admin"), replace(only_approves, name="cy")):
        await api(f"POST {path}/approve", {}, actor=actor, status=403)
    assert active(api) == before
    await api(f"POST {path}/approve", {}, actor=DEPLOYER)
    assert active(api) == active(api, "dev") != before


async def test_the_author_follows_and_withdraws_a_request_without_seeing_the_target(api):
    await require_approval(api)
    before, id_ = active(api), (await ask(api))["promotion"]
    assert [one["id"] for one in (await api("GET promotions", actor=DESIGNER))["items"]] == [id_]
    assert "7s" not in (await api(f"GET promotions/{id_}", actor=DESIGNER))["diff"]
    assert "7s" in (await api(f"GET promotions/{id_}", actor=DEPLOYER))["diff"]
    await api(f"GET promotions/{id_}", actor=user("designer", "other"), status=403)
    colleague = replace(DESIGNER, name="cy")
    await api(f"POST promotions/{id_}/withdraw", {}, actor=colleague, status=403)
    await api(f"POST promotions/{id_}/withdraw", {}, actor=DESIGNER)
    await api(f"POST promotions/{id_}/approve", {}, actor=DEPLOYER, status=409)
    assert active(api) == before


async def test_a_target_without_a_rule_accepts_requests_only_from_those_who_see_it(api):
    async def targets(actor):
        page = await api("GET promotion-targets", actor=actor)
        return [one["environment"] for one in page["items"]]

    before = active(api)
    assert "prod" not in await targets(DESIGNER)
    await ask(api, status=403)
    viewer = user("designer", "dev", "*", *user("viewer", "prod").rights)
    assert "prod" in await targets(viewer)
    assert (await ask(api, viewer))["code"] == "approval_required"
    assert active(api) == before
    await require_approval(api)
    assert "prod" in await targets(DESIGNER)
    await ask(api, user("viewer", "dev"), status=403)


async def test_a_request_cannot_switch_a_trigger_without_approval(api):
    await require_approval(api)
    await api(f"POST promotions/{(await ask(api))['promotion']}/approve", {}, actor=DEPLOYER)
    assert (await ask(api, trigger_on=False))["code"] == "approval_required"
    assert api.node.state.deployments["prod", "orders"].trigger_on
