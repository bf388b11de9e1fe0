"""`apply` keeps the connections that unfinished executions of older versions need."""

import pytest

from molecule.model.errors import Conflict
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.deployment_site import DEV, GREET, Site

WITHOUT_DESK = {"orders": GREET.replace("greet", "orders"), "desk": ""}


@pytest.mark.parametrize("action", ["apply", "plan"])
async def test_a_connection_stays_until_the_executions_of_an_older_version_have_finished(
    node, action
):
    site = Site(node)
    await site.apply()
    await node.submit("e1", environment="dev")
    await site.apply(orders=WITHOUT_DESK["orders"], settings=DEV.replace("on}", "off}"))
    change = getattr(site, action)
    with pytest.raises(Conflict, match="unfinished executions that need the connection desk"):
        await change(settings="environment: dev", **WITHOUT_DESK)
    await node.commit_command(cancel_execution=c.CancelExecution(execution="e1"))
    assert await change(settings="environment: dev", **WITHOUT_DESK)
