"""Only a caller who may read the alerts about the cluster can give them a new recipient."""

import pytest

from molecule.access.grants import Right
from molecule.access.policy import ADMIN, Actor, ActorKind
from molecule.model.errors import Forbidden
from tests.adapters.node.deployment_site import DEV, Site, repository
from tests.adapters.node.one_node import WITHIN_S

DEVELOPER = Actor(ActorKind.USER, "dana", rights=(Right(("*",), "dev"),))
ROUTES = """\
routes:
  ops: {by: webhook, connection: desk, alerts: [page], escalate: {after: 5m, to: boss}}
  boss: {by: webhook, connection: desk, path: /boss}
"""


async def apply(site, actor, routes):
    files = repository("dev", {"settings": DEV + routes})
    await site.deploy.apply(actor, "dev", files, within_s=WITHIN_S)


async def test_the_deployer_of_one_environment_subscribes_only_to_its_alerts(node):
    site = Site(node)
    await site.apply()
    with pytest.raises(Forbidden, match=r"the route ops .* add `cluster: false`"):
        await apply(site, DEVELOPER, ROUTES)
    for limit in ("cluster: false", "processes: [orders]"):
        await apply(site, DEVELOPER, ROUTES.replace("[page]", f"[page], {limit}"))
        assert limit.partition(":")[0].encode() in await site.sources.settings("dev")


async def test_that_deployer_can_keep_a_route_for_the_cluster_but_not_extend_it(node):
    site = Site(node)
    await apply(site, ADMIN, ROUTES)
    await apply(site, DEVELOPER, ROUTES.replace("5m", "7m"))
    assert b"7m" in await site.sources.settings("dev")
    for old, new in (("[page]", "[page, ticket]"), ("/boss", "/mine")):
        with pytest.raises(Forbidden, match="alerts about the whole cluster"):
            await apply(site, DEVELOPER, ROUTES.replace(old, new))
