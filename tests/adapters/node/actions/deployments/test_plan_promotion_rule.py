"""A plan reports what the environment's promotion rule would do with the change."""

import pytest

from molecule.access.policy import ADMIN
from molecule.model import errors
from molecule.node.access.promotion_rules import RULES, PromotionRule
from molecule.node.access.records.record_store import RecordStore
from molecule.node.clocks.cluster_clock import wall_ms
from tests.adapters.node.deployment_site import DEV, GREET, Site
from tests.adapters.node.one_node import WITHIN_S

CHANGED = GREET + "description: Another version.\n"


async def site_with(node, rule):
    site = Site(node)
    await site.apply()
    records = RecordStore(lambda: node.state, node.forwarder, wall_ms)
    await records.commit(ADMIN, [RULES.put("dev", rule)], within_s=WITHIN_S)
    return site


async def test_only_a_change_needs_approval_and_a_plan_stores_no_request(node):
    site = await site_with(node, PromotionRule(approval=True))
    index = node.state.index
    assert not (await site.plan())["needs_approval"]
    assert (await site.plan(greet=CHANGED))["needs_approval"]
    assert (await site.plan(settings=DEV.replace("desk.dev", "desk.test")))["needs_approval"]
    assert node.state.index == index


async def test_a_plan_fails_if_the_rule_would_refuse_the_change(node):
    site = await site_with(node, PromotionRule(owner=True))
    with pytest.raises(errors.ChecksFailed, match="owner"):
        await site.plan(greet=CHANGED)
    assert not (await site.plan(greet=GREET + "owner: a@example.com\n"))["needs_approval"]
