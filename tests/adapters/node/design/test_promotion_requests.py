"""A designer of one environment requests a promotion, which only someone else can deploy."""

from dataclasses import replace

import pytest

from molecule.access.grants import Resource, Right
from molecule.model.errors import Forbidden
from molecule.model.operations.declaration.base import ActionOperation
from molecule.node.access import version_permissions
from molecule.node.actions.deployments.undeploy import ProcessDeleter
from molecule.node.operation_handlers import find_handlers
from tests.adapters.node.access.callers import user
from tests.adapters.node.deployment_site import ORDERS, repository

DESIGNER = user("designer", "dev")
DEPLOYER = replace(user("deployer", "prod"), name="bo")
PROMOTION = {"from_environment": "dev", "environment": "prod"}


@pytest.fixture(autouse=True)
async def environments(api, gateway):
    node, site = api.node, api.site
    deleter = ProcessDeleter(
        forwarder=node.forwarder,
        sources=site.sources,
        state=lambda: node.state,
        gate=site.tenants.gate,
        limits=node.limits,
    )
    owners = [site.versions, site.deploy, site.apply_plan, deleter]
    gateway.service._actions.handlers |= find_handlers(ActionOperation, owners)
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


def files_for(environment, **changed):
    return {"files": {at: text.decode() for at, text in repository(environment, changed).items()}}


async def test_a_designer_who_needs_approval_to_promote_needs_it_for_every_change(api):
    everywhere, before = user("designer"), active(api)
    await api("POST environments/prod/promotion-rule", {"deployer": True})
    assert (await api("GET environments/prod", actor=everywhere))["needs_approval"]
    files = files_for("prod", orders=ORDERS.replace("5s", "9s"))
    plan = await api("POST apply/plan?environment=prod", files, actor=everywhere)
    assert plan["needs_approval"]
    requests = [
        await ask(api, everywhere),
        await api(
            "POST environments/prod/switches", {"draft_writes": True}, actor=everywhere, status=409
        ),
        await api("DELETE processes/orders?environment=prod", actor=everywhere, status=409),
        await api("POST apply?environment=prod", files, actor=everywhere, status=409),
    ]
    assert [one["code"] for one in requests] == ["approval_required"] * 4
    step = files | {"environment": "prod", "process": "greet", "step": "greet", "documents": [{}]}
    refusal = await api("POST draft-runs/step", step, actor=everywhere, status=409)
    assert "design in a development environment" in refusal["detail"]
    with pytest.raises(Forbidden, match="request its promotion first"):
        version_permissions.require_version_choice(
            everywhere, api.node.state, Resource("prod", "orders"), active(api, "dev")
        )
    assert active(api) == before
    await api(f"POST promotions/{requests[-1]['promotion']}/approve", {}, actor=DEPLOYER)
    assert active(api) != before
    await api("POST apply?environment=prod", files_for("prod"), actor=DEPLOYER)
    assert active(api) == active(api, "dev")


async def test_a_designer_who_may_deploy_directly_also_promotes_directly(api):
    await ask(api, user("designer"), status=200)
    assert active(api) == active(api, "dev")


async def test_a_request_is_outdated_only_by_a_change_to_what_it_uses(api):
    async def status_after(settings):
        files = files_for("prod", settings=settings)
        await api("POST apply?environment=prod&settings_only=true", files)
        return (await api(f"GET promotions/{id_}"))["status"]

    await api("POST environments/prod/promotion-rule", {"deployer": True})
    id_ = (await ask(api, user("designer")))["promotion"]
    settings = files_for("prod")["files"]["environments/prod.yaml"]
    assert await status_after(settings.replace("desk.prod", "other.prod")) == "outdated"
    refusal = await api(f"POST promotions/{id_}/approve", {}, actor=DEPLOYER, status=409)
    assert "because connection desk of prod changed" in refusal["detail"]
    assert await status_after(settings + "values: {limit: 5}\n") == "pending"
    await api(f"POST promotions/{id_}/approve", {}, actor=DEPLOYER)
    assert active(api) == active(api, "dev")
    assert b'"limit":5' in await api.site.sources.settings("prod")
